package main

import (
	"encoding/xml"
	"slices"
	"strings"
	"testing"
	"time"
)

func oneRound(store string, rate int, p99 time.Duration, idle float64) rateResult {
	round := phaseResult{service: service{P99: p99}, spending: spending{Took: time.Minute, Idle: idle}}
	return rateResult{Store: store, Rate: rate, Rounds: []phaseResult{round}}
}

var twoStores = []rateResult{
	oneRound("netsy", 100, time.Millisecond, 0.34), oneRound("netsy", 200, 10*time.Millisecond, 0.33),
	oneRound("etcd", 100, time.Millisecond, 0.20), oneRound("etcd", 200, 100*time.Millisecond, 0.19),
}

func TestRatesNameEachLoadByItsIdleCores(t *testing.T) {
	var out strings.Builder
	printRisingRates(options{out: &out}, twoStores)
	rest := out.String()
	for _, want := range []string{
		"| 100 | netsy | ordinary | 34 % |", "| 100 | etcd | heavy | 20 % |", "| 200 | netsy | heavy | 33 % |", "| 200 | etcd | overload | 19 % |",
	} {
		var found bool
		if _, rest, found = strings.Cut(rest, want); !found {
			t.Fatalf("%q is missing or out of order in%s", want, &out)
		}
	}
}

func TestPlotPlacesEachResult(t *testing.T) {
	type circle struct {
		X    int    `xml:"cx,attr"`
		Y    int    `xml:"cy,attr"`
		Fill string `xml:"fill,attr"`
	}
	var svg struct {
		Circles []circle `xml:"circle"`
	}
	if err := xml.Unmarshal(plotRates(twoStores), &svg); err != nil {
		t.Fatalf("the picture is not XML: %v", err)
	}
	const middle, decade = (plotLeft + plotRight) / 2, (plotBottom - plotTop) / 3 // the scale is from 1 to 1,000 ms
	want := []circle{
		{middle, plotBottom, plotColors[0]}, {plotRight, plotBottom - decade, "white"},
		{middle, plotBottom, "white"}, {plotRight, plotBottom - 2*decade, "white"},
	}
	if !slices.Equal(svg.Circles, want) {
		t.Errorf("the points are %v, want %v", svg.Circles, want)
	}
}
