#include "textflag.h"

// The number of bits in each value of four bits.
DATA nibbleCounts<>+0(SB)/8, $0x0302020102010100
DATA nibbleCounts<>+8(SB)/8, $0x0403030203020201
GLOBL nibbleCounts<>(SB), RODATA|NOPTR, $16

// Shuffles that give three bytes a word of four each, and that undo this.
DATA spread<>+0(SB)/8, $0x8005040380020100
DATA spread<>+8(SB)/8, $0x800b0a0980080706
GLOBL spread<>(SB), RODATA|NOPTR, $16

DATA gather<>+0(SB)/8, $0x0908060504020100
DATA gather<>+8(SB)/8, $0x808080800e0d0c0a
GLOBL gather<>(SB), RODATA|NOPTR, $16

#define BROADCAST(word, y) \
	MOVL         $word, AX; \
	VMOVD        AX, X0;    \
	VPBROADCASTD X0, y

// BYTE_COUNTS replaces each byte of y by the number of its bits.
#define BYTE_COUNTS(y) \
	VPSRLW  $4, y, Y2;  \
	VPAND   Y9, y, y;   \
	VPAND   Y9, Y2, Y2; \
	VPSHUFB y, Y8, y;   \
	VPSHUFB Y2, Y8, Y2; \
	VPADDB  Y2, y, y

// func onesCountBlocks(b *byte, n int) int
TEXT ·onesCountBlocks(SB), NOSPLIT, $0-24
	MOVQ           b+0(FP), SI
	MOVQ           n+8(FP), CX
	VBROADCASTI128 nibbleCounts<>(SB), Y8
	BROADCAST(0x0f0f0f0f, Y9)
	VPXOR          Y10, Y10, Y10
	VPXOR          Y11, Y11, Y11 // four sums
	VPXOR          Y12, Y12, Y12 // for each bit of a vector, the lowest digit of its count
	VPXOR          Y13, Y13, Y13 // and the second digit
	CMPQ           CX, $128
	JB             digits

// ADD_BITS adds x and y to the digits in sum, bit by bit, and leaves the carries in x.
#define ADD_BITS(x, y, sum) \
	VPXOR x, y, Y2;     \
	VPAND y, x, x;      \
	VPAND Y2, sum, y;   \
	VPXOR Y2, sum, sum; \
	VPOR  y, x, x

// Of four vectors only the carries into the third digit are counted.
fours:
	PREFETCHT0 4096(SI) // the processor's own prefetching stops at the end of each page
	PREFETCHT0 4160(SI)
	VMOVDQU (SI), Y0
	VMOVDQU 32(SI), Y1
	VMOVDQU 64(SI), Y3
	VMOVDQU 96(SI), Y4
	ADD_BITS(Y0, Y1, Y12)
	ADD_BITS(Y3, Y4, Y12)
	ADD_BITS(Y0, Y3, Y13)
	BYTE_COUNTS(Y0)
	VPSADBW Y10, Y0, Y0
	VPADDQ  Y0, Y11, Y11
	ADDQ    $128, SI
	SUBQ    $128, CX
	CMPQ    CX, $128
	JAE     fours
	VPSLLQ  $2, Y11, Y11

digits:
	BYTE_COUNTS(Y12)
	BYTE_COUNTS(Y13)
	VPADDB  Y13, Y12, Y12
	VPADDB  Y13, Y12, Y12
	TESTQ   CX, CX
	JZ      sum
	VMOVDQU (SI), Y0
	VMOVDQU 32(SI), Y1
	BYTE_COUNTS(Y0)
	BYTE_COUNTS(Y1)
	VPADDB  Y0, Y12, Y12
	VPADDB  Y1, Y12, Y12

sum:
	VPSADBW      Y10, Y12, Y12
	VPADDQ       Y12, Y11, Y11
	VEXTRACTI128 $1, Y11, X0
	VPADDQ       X0, X11, X0
	VMOVQ        X0, AX
	VPEXTRQ      $1, X0, BX
	ADDQ         BX, AX
	MOVQ         AX, ret+16(FP)
	VZEROUPPER
	RET

// COMBINE is the loop of a kernel, where op gets a in memory and then the two halves of the other operand.
#define COMBINE(op, first, second) \
	XORQ    AX, AX;                   \
loop:                                     \
	VMOVDQU (DX)(AX*1), Y0;           \
	VMOVDQU 32(DX)(AX*1), Y1;         \
	op      (SI)(AX*1), first, Y0;    \
	op      32(SI)(AX*1), second, Y1; \
	VMOVDQU Y0, (DI)(AX*1);           \
	VMOVDQU Y1, 32(DI)(AX*1);         \
	ADDQ    $64, AX;                  \
	CMPQ    AX, CX;                   \
	JB      loop;                     \
	VZEROUPPER

// func andBlocks(dst, a, b *byte, n int)
TEXT ·andBlocks(SB), NOSPLIT, $0-32
	MOVQ dst+0(FP), DI
	MOVQ a+8(FP), SI
	MOVQ b+16(FP), DX
	MOVQ n+24(FP), CX
	COMBINE(VPAND, Y0, Y1)
	RET

// func orBlocks(dst, a, b *byte, n int)
TEXT ·orBlocks(SB), NOSPLIT, $0-32
	MOVQ dst+0(FP), DI
	MOVQ a+8(FP), SI
	MOVQ b+16(FP), DX
	MOVQ n+24(FP), CX
	COMBINE(VPOR, Y0, Y1)
	RET

// func xorBlocks(dst, a, b *byte, n int)
TEXT ·xorBlocks(SB), NOSPLIT, $0-32
	MOVQ dst+0(FP), DI
	MOVQ a+8(FP), SI
	MOVQ b+16(FP), DX
	MOVQ n+24(FP), CX
	COMBINE(VPXOR, Y0, Y1)
	RET

// func andNotBlocks(dst, a, b *byte, n int)
TEXT ·andNotBlocks(SB), NOSPLIT, $0-32
	MOVQ dst+0(FP), DI
	MOVQ a+8(FP), SI
	MOVQ b+16(FP), DX
	MOVQ n+24(FP), CX
	COMBINE(VPANDN, Y0, Y1)
	RET

// func notBlocks(dst, a, b *byte, n int)
TEXT ·notBlocks(SB), NOSPLIT, $0-32
	MOVQ dst+0(FP), DI
	MOVQ a+8(FP), SI
	MOVQ b+16(FP), DX
	MOVQ n+24(FP), CX
	VPCMPEQB Y2, Y2, Y2
	COMBINE(VPXOR, Y2, Y2)
	RET

// func maxUnpackBlocks(registers, packed *byte, n int)
TEXT ·maxUnpackBlocks(SB), NOSPLIT, $0-24
	MOVQ           registers+0(FP), DI
	MOVQ           packed+8(FP), SI
	MOVQ           n+16(FP), CX
	VBROADCASTI128 spread<>(SB), Y8
	BROADCAST(0x003f003f, Y9)
	BROADCAST(0x3f003f00, Y10)

loop:
	VMOVDQU     (SI), X0
	VINSERTI128 $1, 12(SI), Y0, Y0
	VPSHUFB     Y8, Y0, Y0
	VPSLLD      $4, Y0, Y1
	VPBLENDW    $0xaa, Y1, Y0, Y0 // two registers at the bottom of each 16 bits
	VPSLLW      $2, Y0, Y1
	VPAND       Y9, Y0, Y0
	VPAND       Y10, Y1, Y1
	VPOR        Y1, Y0, Y0
	VPMAXUB     (DI), Y0, Y0
	VMOVDQU     Y0, (DI)
	ADDQ        $24, SI
	ADDQ        $32, DI
	SUBQ        $32, CX
	JNZ         loop
	VZEROUPPER
	RET

// func packBlocks(packed, registers *byte, n int)
TEXT ·packBlocks(SB), NOSPLIT, $0-24
	MOVQ           packed+0(FP), DI
	MOVQ           registers+8(FP), SI
	MOVQ           n+16(FP), CX
	VBROADCASTI128 gather<>(SB), Y8
	BROADCAST(0x40014001, Y9)  // bytes times 1 and 64
	BROADCAST(0x10000001, Y10) // their sums times 1 and 4096

loop:
	VPMADDUBSW   (SI), Y9, Y0
	VPMADDWD     Y10, Y0, Y0
	VPSHUFB      Y8, Y0, Y0
	VMOVDQU      X0, (DI)
	VEXTRACTI128 $1, Y0, 12(DI)
	ADDQ         $32, SI
	ADDQ         $24, DI
	SUBQ         $32, CX
	JNZ          loop
	VZEROUPPER
	RET

// func foldBlocks(state *[16]byte, factors *[2]uint64, b *byte, n int)
TEXT ·foldBlocks(SB), NOSPLIT, $0-32
	MOVQ    state+0(FP), DI
	MOVQ    factors+8(FP), AX
	MOVQ    b+16(FP), SI
	MOVQ    n+24(FP), CX
	VMOVDQU (AX), X8
	VMOVQ   (DI), X0
	VPXOR   (SI), X0, X0
	SUBQ    $16, CX

loop:
	ADDQ       $16, SI
	VPCLMULQDQ $0x00, X8, X0, X1
	VPCLMULQDQ $0x11, X8, X0, X0
	VPXOR      (SI), X1, X1
	VPXOR      X1, X0, X0
	SUBQ       $16, CX
	JNZ        loop
	VMOVDQU    X0, (DI)
	RET
