#include "textflag.h"

// INTEGERS is the body of a kernel on a at SI and b at DI, which leaves the sum in AX. times(i, y) multiplies y by the 16
// numbers of a from number i on, each of which has width bytes, and adds neighbouring products.
#define INTEGERS(times, width) \
	VPXOR        Y0, Y0, Y0;    \
	SUBQ         $64, CX;       \
	JLT          rest;          \
four:                               \
	VPMOVSXBW    (DI), Y1;      \
	VPMOVSXBW    16(DI), Y2;    \
	VPMOVSXBW    32(DI), Y3;    \
	VPMOVSXBW    48(DI), Y4;    \
	times(0, Y1);               \
	times(16, Y2);              \
	times(32, Y3);              \
	times(48, Y4);              \
	VPADDD       Y2, Y1, Y1;    \
	VPADDD       Y4, Y3, Y3;    \
	VPADDD       Y1, Y0, Y0;    \
	VPADDD       Y3, Y0, Y0;    \
	ADDQ         $(64*width), SI; \
	ADDQ         $64, DI;       \
	SUBQ         $64, CX;       \
	JGE          four;          \
rest:                               \
	ADDQ         $64, CX;       \
	JEQ          sum;           \
one:                                \
	VPMOVSXBW    (DI), Y1;      \
	times(0, Y1);               \
	VPADDD       Y1, Y0, Y0;    \
	ADDQ         $(16*width), SI; \
	ADDQ         $16, DI;       \
	SUBQ         $16, CX;       \
	JNE          one;           \
sum:                                \
	VEXTRACTI128 $1, Y0, X1;    \
	VPADDD       X1, X0, X0;    \
	VPSHUFD      $0x4e, X0, X1; \
	VPADDD       X1, X0, X0;    \
	VPSHUFD      $0xb1, X0, X1; \
	VPADDD       X1, X0, X0;    \
	VMOVD        X0, AX;        \
	VZEROUPPER

#define TIMES_INT8(i, y) VPMOVSXBW i(SI), Y5; VPMADDWD Y5, y, y
#define TIMES_INT16(i, y) VPMADDWD (2*i)(SI), y, y

// FLOATS is the body of a kernel on a at SI and b at DI, which leaves the sum in X0. term(a, b) leaves its result in a.
#define FLOATS(term) \
	VXORPD       Y0, Y0, Y0; \
	VXORPD       Y1, Y1, Y1; \
loop:                            \
	VCVTPS2PD    (SI), Y2;   \
	VCVTPS2PD    16(SI), Y3; \
	VCVTPS2PD    (DI), Y4;   \
	VCVTPS2PD    16(DI), Y5; \
	term(Y2, Y4);            \
	term(Y3, Y5);            \
	VADDPD       Y2, Y0, Y0; \
	VADDPD       Y3, Y1, Y1; \
	ADDQ         $32, SI;    \
	ADDQ         $32, DI;    \
	SUBQ         $8, CX;     \
	JNE          loop;       \
	VADDPD       Y1, Y0, Y0; \
	VEXTRACTF128 $1, Y0, X1; \
	VADDPD       X1, X0, X0; \
	VHADDPD      X0, X0, X0; \
	VZEROUPPER

#define PRODUCT(a, b) VMULPD b, a, a
#define SQUARED_DIFFERENCE(a, b) VSUBPD b, a, a; VMULPD a, a, a

// func dotInt8Blocks(a, b *int8, n int) int32
TEXT ·dotInt8Blocks(SB), NOSPLIT, $0-28
	MOVQ a+0(FP), SI
	MOVQ b+8(FP), DI
	MOVQ n+16(FP), CX
	INTEGERS(TIMES_INT8, 1)
	MOVL AX, ret+24(FP)
	RET

// func dotInt16Blocks(a *int16, b *int8, n int) int32
TEXT ·dotInt16Blocks(SB), NOSPLIT, $0-28
	MOVQ a+0(FP), SI
	MOVQ b+8(FP), DI
	MOVQ n+16(FP), CX
	INTEGERS(TIMES_INT16, 2)
	MOVL AX, ret+24(FP)
	RET

// func dotFloat32Blocks(a, b *byte, n int) float64
TEXT ·dotFloat32Blocks(SB), NOSPLIT, $0-32
	MOVQ a+0(FP), SI
	MOVQ b+8(FP), DI
	MOVQ n+16(FP), CX
	FLOATS(PRODUCT)
	MOVSD X0, ret+24(FP)
	RET

// func squaredDistanceFloat32Blocks(a, b *byte, n int) float64
TEXT ·squaredDistanceFloat32Blocks(SB), NOSPLIT, $0-32
	MOVQ a+0(FP), SI
	MOVQ b+8(FP), DI
	MOVQ n+16(FP), CX
	FLOATS(SQUARED_DIFFERENCE)
	MOVSD X0, ret+24(FP)
	RET
