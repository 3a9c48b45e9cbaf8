package soak

import (
	"bytes"
	"fmt"
	"math"
)

// The picture's layout, in pixels.
const (
	columns                 = 3
	panelWidth, panelHeight = 300, 190
	plotLeft, plotTop       = 48, 48
	plotWidth, plotHeight   = 236, 116
	captionHeight           = 28
)

var colours = []string{"#0b62a4", "#e08a1e"} // of a panel's lines

// picture builds an SVG image.
type picture struct {
	bytes.Buffer
	end float64 // of the time axis, in seconds
}

// draw returns the panels as an SVG. replaced counts the replaced machines.
func draw(panels []panel, replaced series, end float64) []byte {
	p := &picture{end: end}
	width, height := columns*panelWidth, (len(panels)+columns-1)/columns*panelHeight+captionHeight
	p.add(`<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 %d %d" font-family="sans-serif" font-size="11" fill="#333">`,
		width, height)
	p.add(`<rect width="%d" height="%d" fill="white"/>`, width, height)
	for i, panel := range panels {
		p.add(`<g transform="translate(%d %d)">`, i%columns*panelWidth+plotLeft, i/columns*panelHeight+plotTop)
		p.timeAxis(replaced)
		p.plot(panel)
		p.add(`</g>`)
	}
	p.add(`<text x="%d" y="%d">Minutes since the start. Each mark on the axis is a replaced machine. `+
		`The grey third is the warm-up, and isn't judged.</text>`, plotLeft, height-captionHeight/2)
	p.add(`</svg>`)
	return p.Bytes()
}

func (p *picture) add(format string, args ...any) { fmt.Fprintf(p, format+"\n", args...) }

func (p *picture) x(seconds float64) float64 { return seconds / p.end * plotWidth }

func (p *picture) timeAxis(replaced series) {
	p.add(`<rect width="%d" height="%d" fill="#f2f2f2"/>`, plotWidth/3, plotHeight)
	for third := range 4 {
		at := p.end * float64(third) / 3
		p.add(`<text x="%.0f" y="%d" text-anchor="middle">%.0f</text>`, p.x(at), plotHeight+17, at/60)
	}
	var marks []byte
	for i := 1; i < len(replaced); i++ {
		if replaced[i].value > replaced[i-1].value {
			marks = fmt.Appendf(marks, "M%.1f %dv4", p.x(replaced[i].seconds), plotHeight)
		}
	}
	p.add(`<path d="%s" stroke="#888"/>`, marks)
}

func (p *picture) plot(panel panel) {
	p.add(`<text y="-25" font-size="13" font-weight="bold">%s</text>`, panel.title)
	highest := 1.0
	for _, l := range panel.lines {
		for _, at := range l.series {
			highest = max(highest, at.value/panel.unit)
		}
	}
	magnitude := math.Pow(10, math.Floor(math.Log10(highest)))
	top := math.Ceil(highest/magnitude) * magnitude
	y := func(value float64) float64 { return plotHeight * (1 - value/top) }
	for _, value := range []float64{0, top / 2, top} {
		p.add(`<path d="M0 %.0fh%d" stroke="#ddd"/>`, y(value), plotWidth)
		p.add(`<text x="-5" y="%.0f" text-anchor="end">%g</text>`, y(value)+4, value)
	}
	for i, l := range panel.lines {
		var points []byte
		for _, at := range l.series {
			points = fmt.Appendf(points, "%.1f,%.1f ", p.x(at.seconds), y(at.value/panel.unit))
		}
		p.add(`<text x="%d" y="-9" fill="%s">%s</text>`, i*plotWidth/2, colours[i], l.label)
		p.add(`<polyline points="%s" fill="none" stroke="%s" stroke-linejoin="round" opacity="0.85"/>`, points, colours[i])
	}
}
