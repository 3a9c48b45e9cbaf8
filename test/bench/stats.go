package main

import (
	"cmp"
	"slices"
)

type number interface {
	~int | ~int64 | ~float64
}

// percentile is the smallest of the sorted values that p percent don't exceed.
func percentile[T cmp.Ordered](sorted []T, p int) T {
	var none T
	if len(sorted) == 0 {
		return none
	}
	return sorted[max(0, (len(sorted)*p+99)/100-1)]
}

// median is the value in the middle, or the mean of the two there.
func median[T number](vs []T) T {
	if len(vs) == 0 {
		return 0
	}
	vs = slices.Sorted(slices.Values(vs))
	return (vs[(len(vs)-1)/2] + vs[len(vs)/2]) / 2
}

func mapped[T, U any](vs []T, f func(T) U) (us []U) {
	for _, v := range vs {
		us = append(us, f(v))
	}
	return us
}
