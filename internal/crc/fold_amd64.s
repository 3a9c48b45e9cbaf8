#include "textflag.h"

// func fold(to *[16]byte, remainder uint64, factors *[2]uint64, blocks []byte)
TEXT ·fold(SB), NOSPLIT, $0-48
	MOVQ  factors+16(FP), AX
	MOVOU (AX), X3
	MOVQ  blocks_base+24(FP), SI
	MOVQ  blocks_len+32(FP), CX
	MOVQ  remainder+8(FP), X1
	MOVOU (SI), X0
	PXOR  X1, X0
	MOVQ  $16, AX

next:
	MOVOU     (SI)(AX*1), X2
	MOVOA     X0, X1
	PCLMULQDQ $0x00, X3, X0
	PCLMULQDQ $0x11, X3, X1
	PXOR      X2, X0
	PXOR      X1, X0
	ADDQ      $16, AX
	CMPQ      AX, CX
	JB        next

	MOVQ  to+0(FP), DI
	MOVOU X0, (DI)
	RET
