#include "textflag.h"

// func onesCountBlocks(b *byte, n int) int
TEXT ·onesCountBlocks(SB), NOSPLIT, $0-24
	MOVD b+0(FP), R0
	MOVD n+8(FP), R1
	VEOR V8.B16, V8.B16, V8.B16

loop:
	VLD1.P  64(R0), [V0.B16, V1.B16, V2.B16, V3.B16]
	VCNT    V0.B16, V0.B16
	VCNT    V1.B16, V1.B16
	VCNT    V2.B16, V2.B16
	VCNT    V3.B16, V3.B16
	VADD    V1.B16, V0.B16, V0.B16
	VADD    V3.B16, V2.B16, V2.B16
	VADD    V2.B16, V0.B16, V0.B16
	VUADDLV V0.B16, V0
	VADD    V0.D2, V8.D2, V8.D2
	SUBS    $64, R1
	BNE     loop
	VMOV    V8.D[0], R0
	MOVD    R0, ret+16(FP)
	RET

// COMBINE is the loop of a kernel, where op leaves its result in a.
#define COMBINE(op) \
loop:                                                    \
	VLD1.P 64(R1), [V0.B16, V1.B16, V2.B16, V3.B16]; \
	VLD1.P 64(R2), [V4.B16, V5.B16, V6.B16, V7.B16]; \
	op(V0.B16, V4.B16);                              \
	op(V1.B16, V5.B16);                              \
	op(V2.B16, V6.B16);                              \
	op(V3.B16, V7.B16);                              \
	VST1.P [V0.B16, V1.B16, V2.B16, V3.B16], 64(R0); \
	SUBS   $64, R3;                                  \
	BNE    loop

#define OP_AND(a, b) VAND b, a, a
#define OP_OR(a, b) VORR b, a, a
#define OP_XOR(a, b) VEOR b, a, a
#define OP_AND_NOT(a, b) VAND a, b, b; VEOR b, a, a
#define OP_NOT(a, b) VEOR V8.B16, a, a

// func andBlocks(dst, a, b *byte, n int)
TEXT ·andBlocks(SB), NOSPLIT, $0-32
	MOVD dst+0(FP), R0
	MOVD a+8(FP), R1
	MOVD b+16(FP), R2
	MOVD n+24(FP), R3
	COMBINE(OP_AND)
	RET

// func orBlocks(dst, a, b *byte, n int)
TEXT ·orBlocks(SB), NOSPLIT, $0-32
	MOVD dst+0(FP), R0
	MOVD a+8(FP), R1
	MOVD b+16(FP), R2
	MOVD n+24(FP), R3
	COMBINE(OP_OR)
	RET

// func xorBlocks(dst, a, b *byte, n int)
TEXT ·xorBlocks(SB), NOSPLIT, $0-32
	MOVD dst+0(FP), R0
	MOVD a+8(FP), R1
	MOVD b+16(FP), R2
	MOVD n+24(FP), R3
	COMBINE(OP_XOR)
	RET

// func andNotBlocks(dst, a, b *byte, n int)
TEXT ·andNotBlocks(SB), NOSPLIT, $0-32
	MOVD dst+0(FP), R0
	MOVD a+8(FP), R1
	MOVD b+16(FP), R2
	MOVD n+24(FP), R3
	COMBINE(OP_AND_NOT)
	RET

// func notBlocks(dst, a, b *byte, n int)
TEXT ·notBlocks(SB), NOSPLIT, $0-32
	MOVD dst+0(FP), R0
	MOVD a+8(FP), R1
	MOVD b+16(FP), R2
	MOVD n+24(FP), R3
	VMOVI $255, V8.B16
	COMBINE(OP_NOT)
	RET

// func maxUnpackBlocks(registers, packed *byte, n int)
TEXT ·maxUnpackBlocks(SB), NOSPLIT, $0-24
	MOVD  registers+0(FP), R0
	MOVD  packed+8(FP), R1
	MOVD  n+16(FP), R2
	VMOVI $63, V16.B16

loop:
	VLD3.P 48(R1), [V0.B16, V1.B16, V2.B16] // the first, second and third bytes of 16 groups
	VLD4   (R0), [V4.B16, V5.B16, V6.B16, V7.B16]
	VUSHR  $6, V0.B16, V8.B16
	VSLI   $2, V1.B16, V8.B16
	VUSHR  $4, V1.B16, V9.B16
	VSLI   $4, V2.B16, V9.B16
	VUSHR  $2, V2.B16, V2.B16
	VAND   V16.B16, V0.B16, V0.B16
	VAND   V16.B16, V8.B16, V8.B16
	VAND   V16.B16, V9.B16, V9.B16
	VUMAX  V0.B16, V4.B16, V4.B16
	VUMAX  V8.B16, V5.B16, V5.B16
	VUMAX  V9.B16, V6.B16, V6.B16
	VUMAX  V2.B16, V7.B16, V7.B16
	VST4.P [V4.B16, V5.B16, V6.B16, V7.B16], 64(R0)
	SUBS   $64, R2
	BNE    loop
	RET

// func packBlocks(packed, registers *byte, n int)
TEXT ·packBlocks(SB), NOSPLIT, $0-24
	MOVD packed+0(FP), R0
	MOVD registers+8(FP), R1
	MOVD n+16(FP), R2

loop:
	VLD4.P 64(R1), [V0.B16, V1.B16, V2.B16, V3.B16]
	VSLI   $6, V1.B16, V0.B16
	VUSHR  $2, V1.B16, V1.B16
	VSLI   $4, V2.B16, V1.B16
	VUSHR  $4, V2.B16, V2.B16
	VSLI   $2, V3.B16, V2.B16
	VST3.P [V0.B16, V1.B16, V2.B16], 48(R0)
	SUBS   $64, R2
	BNE    loop
	RET

// func foldBlocks(state *[16]byte, factors *[2]uint64, b *byte, n int)
TEXT ·foldBlocks(SB), NOSPLIT, $0-32
	MOVD   state+0(FP), R0
	MOVD   factors+8(FP), R1
	MOVD   b+16(FP), R2
	MOVD   n+24(FP), R3
	VLD1   (R1), [V8.D2]
	VLD1   (R0), [V0.B16]
	VLD1.P 16(R2), [V2.B16]
	VEOR   V2.B16, V0.B16, V0.B16
	SUB    $16, R3

loop:
	VLD1.P  16(R2), [V2.B16]
	VPMULL  V8.D1, V0.D1, V1.Q1
	VPMULL2 V8.D2, V0.D2, V0.Q1
	VEOR    V2.B16, V1.B16, V1.B16
	VEOR    V1.B16, V0.B16, V0.B16
	SUBS    $16, R3
	BNE     loop
	VST1    [V0.B16], (R0)
	RET
