package main

import (
	"bytes"
	"fmt"
	"math"
	"slices"
)

// The picture's size, and the edges of the area between its axes, in pixels.
const (
	plotWidth, plotHeight = 640, 360
	plotLeft, plotRight   = 64, 620
	plotTop, plotBottom   = 48, 288
)

// plotColors can be told apart with any kind of colour blindness.
var plotColors = []string{"#0072b2", "#d55e00", "#009e73", "#cc79a7"}

// axes map rates to a linear scale from 0, and milliseconds to a logarithmic one between two powers of ten.
type axes struct {
	maxRate             int
	lowPower, highPower float64
}

func (a axes) x(rate int) float64 {
	return plotLeft + (plotRight-plotLeft)*float64(rate)/float64(a.maxRate)
}

func (a axes) y(ms float64) float64 {
	return plotBottom - (plotBottom-plotTop)*(math.Log10(ms)-a.lowPower)/(a.highPower-a.lowPower)
}

// plottedP99 is the median of the rounds in milliseconds. It is never 0, which a logarithmic scale lacks.
func (r rateResult) plottedP99() float64 { return max(0.1, median(r.p99s()).Seconds()*1e3) }

// plotRates draws each store's p99 against the rate of writes, as SVG. It needs at least one result.
func plotRates(all []rateResult) []byte {
	rates := mapped(all, func(r rateResult) int { return r.Rate })
	slices.Sort(rates)
	p99s := mapped(all, rateResult.plottedP99)
	a := axes{
		maxRate:   slices.Max(rates),
		lowPower:  math.Floor(math.Log10(slices.Min(p99s))),
		highPower: math.Floor(math.Log10(slices.Max(p99s))) + 1,
	}
	svg := &bytes.Buffer{}
	fmt.Fprintf(svg, `<svg xmlns="http://www.w3.org/2000/svg" width="%d" height="%d" font-family="sans-serif" font-size="13">`+"\n", plotWidth, plotHeight)
	svg.WriteString(`<rect width="100%" height="100%" fill="white"/>` + "\n") // so that the text is legible on a dark page
	a.draw(svg, slices.Compact(rates))
	stores := slices.Compact(mapped(all, func(r rateResult) string { return r.Store }))
	for i, store := range stores {
		color := plotColors[i%len(plotColors)]
		fmt.Fprintf(svg, `<text x="%d" y="24" fill="%s" font-weight="bold">● %s</text>`+"\n", plotRight-100*(len(stores)-i), color, store)
		a.drawLine(svg, color, slices.DeleteFunc(slices.Clone(all), func(r rateResult) bool { return r.Store != store }))
	}
	svg.WriteString("</svg>\n")
	return svg.Bytes()
}

func (a axes) draw(svg *bytes.Buffer, rates []int) {
	label := func(x, y float64, anchor, text string) {
		fmt.Fprintf(svg, `<text x="%.0f" y="%.0f" text-anchor="%s">%s</text>`+"\n", x, y, anchor, text)
	}
	for power := a.lowPower; power <= a.highPower; power++ {
		ms := math.Pow(10, power)
		fmt.Fprintf(svg, `<path d="M%d %.0fH%d" stroke="#ddd"/>`+"\n", plotLeft, a.y(ms), plotRight)
		label(plotLeft-8, a.y(ms)+4, "end", brief(ms))
	}
	for _, rate := range rates {
		label(a.x(rate), plotBottom+20, "middle", grouped(rate))
	}
	const centre = (plotLeft + plotRight) / 2
	label(16, 24, "start", "p99 of writes, ms (logarithmic)")
	label(centre, plotBottom+40, "middle", "writes a second")
	label(centre, plotBottom+62, "middle", "● at least a third of the cores is idle; ○ less is idle")
}

func (a axes) drawLine(svg *bytes.Buffer, color string, results []rateResult) {
	fmt.Fprintf(svg, `<polyline fill="none" stroke="%s" stroke-width="2" points="`, color)
	for _, r := range results {
		fmt.Fprintf(svg, "%.0f,%.0f ", a.x(r.Rate), a.y(r.plottedP99()))
	}
	svg.WriteString(`"/>` + "\n")
	for _, r := range results {
		fill := "white"
		if r.idle() >= ordinaryIdle {
			fill = color
		}
		fmt.Fprintf(svg, `<circle cx="%.0f" cy="%.0f" r="5" fill="%s" stroke="%s" stroke-width="2"/>`+"\n", a.x(r.Rate), a.y(r.plottedP99()), fill, color)
	}
}
