#include "textflag.h"

// Instructions that Go's assembler lacks. They take the numbers of registers, with the destination last. A name that ends
// in 2 reads the upper halves of its sources.
#define ENCODE(code, m, n, d) WORD $(code | (m<<16) | (n<<5) | d)
#define SMULL_8H(m, n, d) ENCODE(0x0e20c000, m, n, d)
#define SMULL2_8H(m, n, d) ENCODE(0x4e20c000, m, n, d)
#define SADALP_4S(n, d) ENCODE(0x4e606800, 0, n, d)
#define SXTL_8H(n, d) ENCODE(0x0f08a400, 0, n, d)
#define SXTL2_8H(n, d) ENCODE(0x4f08a400, 0, n, d)
#define SMLAL_4S(m, n, d) ENCODE(0x0e608000, m, n, d)
#define SMLAL2_4S(m, n, d) ENCODE(0x4e608000, m, n, d)
#define FCVTL_2D(n, d) ENCODE(0x0e617800, 0, n, d)
#define FCVTL2_2D(n, d) ENCODE(0x4e617800, 0, n, d)
#define FADD_2D(m, n, d) ENCODE(0x4e60d400, m, n, d)
#define FSUB_2D(m, n, d) ENCODE(0x4ee0d400, m, n, d)
#define FMLA_2D(m, n, d) ENCODE(0x4e60cc00, m, n, d)
#define FADDP_D(n, d) ENCODE(0x7e70d800, 0, n, d)

// Every kernel has a at R0 and b at R1, and gathers its sums in V0 to V3.
#define CLEAR_SUMS \
	VEOR V0.B16, V0.B16, V0.B16; \
	VEOR V1.B16, V1.B16, V1.B16; \
	VEOR V2.B16, V2.B16, V2.B16; \
	VEOR V3.B16, V3.B16, V3.B16

// INTEGERS is the body of a kernel that leaves the sum in R0. step takes 16 numbers of a, and those of b from V4.
#define INTEGERS(step) \
	CLEAR_SUMS;                 \
loop:                               \
	VLD1.P 16(R1), [V4.B16];    \
	step;                       \
	SUBS   $16, R2;             \
	BNE    loop;                \
	VADD   V1.S4, V0.S4, V0.S4; \
	VADD   V3.S4, V2.S4, V2.S4; \
	VADD   V2.S4, V0.S4, V0.S4; \
	VADDV  V0.S4, V0;           \
	VMOV   V0.S[0], R0

#define STEP_INT8 \
	VLD1.P 16(R0), [V5.B16]; \
	SMULL_8H(4, 5, 6);       \
	SMULL2_8H(4, 5, 7);      \
	SADALP_4S(6, 0);         \
	SADALP_4S(7, 1)

#define STEP_INT16 \
	VLD1.P 32(R0), [V6.H8, V7.H8]; \
	SXTL_8H(4, 16);                \
	SXTL2_8H(4, 17);               \
	SMLAL_4S(6, 16, 0);            \
	SMLAL2_4S(6, 16, 1);           \
	SMLAL_4S(7, 17, 2);            \
	SMLAL2_4S(7, 17, 3)

// FLOATS is the body of a kernel that leaves the sum in F0. term(a, b, sum) adds its result to sum.
#define FLOATS(term) \
	CLEAR_SUMS;                    \
loop:                                  \
	VLD1.P 32(R0), [V4.S4, V5.S4]; \
	VLD1.P 32(R1), [V6.S4, V7.S4]; \
	FCVTL_2D(4, 16);               \
	FCVTL2_2D(4, 17);              \
	FCVTL_2D(5, 18);               \
	FCVTL2_2D(5, 19);              \
	FCVTL_2D(6, 20);               \
	FCVTL2_2D(6, 21);              \
	FCVTL_2D(7, 22);               \
	FCVTL2_2D(7, 23);              \
	term(16, 20, 0);               \
	term(17, 21, 1);               \
	term(18, 22, 2);               \
	term(19, 23, 3);               \
	SUBS   $8, R2;                 \
	BNE    loop;                   \
	FADD_2D(1, 0, 0);              \
	FADD_2D(3, 2, 2);              \
	FADD_2D(2, 0, 0);              \
	FADDP_D(0, 0)

#define PRODUCT(a, b, sum) FMLA_2D(b, a, sum)
#define SQUARED_DIFFERENCE(a, b, sum) FSUB_2D(b, a, a); FMLA_2D(a, a, sum)

// func dotInt8Blocks(a, b *int8, n int) int32
TEXT ·dotInt8Blocks(SB), NOSPLIT, $0-28
	MOVD a+0(FP), R0
	MOVD b+8(FP), R1
	MOVD n+16(FP), R2
	INTEGERS(STEP_INT8)
	MOVW R0, ret+24(FP)
	RET

// func dotInt16Blocks(a *int16, b *int8, n int) int32
TEXT ·dotInt16Blocks(SB), NOSPLIT, $0-28
	MOVD a+0(FP), R0
	MOVD b+8(FP), R1
	MOVD n+16(FP), R2
	INTEGERS(STEP_INT16)
	MOVW R0, ret+24(FP)
	RET

// func dotFloat32Blocks(a, b *byte, n int) float64
TEXT ·dotFloat32Blocks(SB), NOSPLIT, $0-32
	MOVD a+0(FP), R0
	MOVD b+8(FP), R1
	MOVD n+16(FP), R2
	FLOATS(PRODUCT)
	FMOVD F0, ret+24(FP)
	RET

// func squaredDistanceFloat32Blocks(a, b *byte, n int) float64
TEXT ·squaredDistanceFloat32Blocks(SB), NOSPLIT, $0-32
	MOVD a+0(FP), R0
	MOVD b+8(FP), R1
	MOVD n+16(FP), R2
	FLOATS(SQUARED_DIFFERENCE)
	FMOVD F0, ret+24(FP)
	RET
