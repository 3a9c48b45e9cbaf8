//go:build !purego

#include "textflag.h"

// FOLD multiplies a lane by the factors in X4, and adds the same lane of the block at SI.
#define FOLD(lane, offset) \
	MOVO      lane, X5        \
	PCLMULQDQ $0x00, X4, lane \
	PCLMULQDQ $0x11, X4, X5   \
	MOVOU     offset(SI), X6  \
	PXOR      X6, lane        \
	PXOR      X5, lane

// func fold(to *[64]byte, blocks []byte, factors *[2]uint64)
TEXT ·fold(SB), NOSPLIT, $0-40
	MOVQ  to+0(FP), DI
	MOVQ  blocks_base+8(FP), SI
	MOVQ  blocks_len+16(FP), CX
	MOVQ  factors+32(FP), AX
	MOVOU (AX), X4

	MOVOU 0(SI), X0
	MOVOU 16(SI), X1
	MOVOU 32(SI), X2
	MOVOU 48(SI), X3

	// The initial value inverts the first word.
	MOVQ $-1, AX
	MOVQ AX, X5
	PXOR X5, X0

next:
	ADDQ $64, SI
	SUBQ $64, CX
	FOLD(X0, 0)
	FOLD(X1, 16)
	FOLD(X2, 32)
	FOLD(X3, 48)
	CMPQ CX, $64
	JA   next

	MOVOU X0, 0(DI)
	MOVOU X1, 16(DI)
	MOVOU X2, 32(DI)
	MOVOU X3, 48(DI)
	RET
