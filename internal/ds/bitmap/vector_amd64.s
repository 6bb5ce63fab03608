//go:build !purego

#include "textflag.h"

// Every n is a multiple of 64, and not 0.

// func hasAVX2() bool
TEXT ·hasAVX2(SB), NOSPLIT, $0-1
	MOVB $0, ret+0(FP)
	XORL AX, AX
	CPUID
	CMPL AX, $7 // the last leaf
	JB   done
	MOVL $1, AX
	CPUID
	ANDL $(3<<27), CX // OSXSAVE and AVX
	CMPL CX, $(3<<27)
	JNE  done
	XORL CX, CX
	XGETBV
	ANDL $6, AX // XMM and YMM are saved
	CMPL AX, $6
	JNE  done
	MOVL $7, AX
	XORL CX, CX
	CPUID
	BTL  $5, BX
	SETCS ret+0(FP)

done:
	RET

// How many bits are set in 0 to 15, and the mask of half a byte.
DATA halves<>+0(SB)/8, $0x0302020102010100
DATA halves<>+8(SB)/8, $0x0403030203020201
DATA halves<>+16(SB)/8, $0x0f0f0f0f0f0f0f0f
GLOBL halves<>(SB), RODATA|NOPTR, $24

// ONES makes each byte of v the number of its bits, by looking both halves up.
#define ONES(v, high) \
	VPSRLW  $4, v, high    \
	VPAND   Y6, v, v       \
	VPAND   Y6, high, high \
	VPSHUFB v, Y7, v       \
	VPSHUFB high, Y7, high \
	VPADDB  high, v, v

// func countAVX2(b *byte, n int) int64
TEXT ·countAVX2(SB), NOSPLIT, $0-24
	MOVQ           b+0(FP), SI
	MOVQ           n+8(FP), CX
	VBROADCASTI128 halves<>+0(SB), Y7
	VPBROADCASTQ   halves<>+16(SB), Y6
	VPXOR          Y5, Y5, Y5
	VPXOR          Y4, Y4, Y4 // four sums

loop:
	VMOVDQU (SI), Y0
	VMOVDQU 32(SI), Y2
	ONES(Y0, Y1)
	ONES(Y2, Y3)
	VPADDB  Y2, Y0, Y0
	VPSADBW Y5, Y0, Y0
	VPADDQ  Y0, Y4, Y4
	ADDQ    $64, SI
	SUBQ    $64, CX
	JNZ     loop

	VEXTRACTI128 $1, Y4, X0
	VPADDQ       X0, X4, X4
	VPSRLDQ      $8, X4, X0
	VPADDQ       X0, X4, X4
	VMOVQ        X4, AX
	VZEROUPPER
	MOVQ         AX, ret+16(FP)
	RET

// COMBINE combines CX bytes at DI with those at SI.
#define COMBINE(op) \
loop:                      \
	VMOVDQU (DI), Y0       \
	VMOVDQU 32(DI), Y1     \
	op      (SI), Y0, Y0   \
	op      32(SI), Y1, Y1 \
	VMOVDQU Y0, (DI)       \
	VMOVDQU Y1, 32(DI)     \
	ADDQ    $64, DI        \
	ADDQ    $64, SI        \
	SUBQ    $64, CX        \
	JNZ     loop           \
	VZEROUPPER

// func andAVX2(dst, src *byte, n int)
TEXT ·andAVX2(SB), NOSPLIT, $0-24
	MOVQ dst+0(FP), DI
	MOVQ src+8(FP), SI
	MOVQ n+16(FP), CX
	COMBINE(VPAND)
	RET

// func orAVX2(dst, src *byte, n int)
TEXT ·orAVX2(SB), NOSPLIT, $0-24
	MOVQ dst+0(FP), DI
	MOVQ src+8(FP), SI
	MOVQ n+16(FP), CX
	COMBINE(VPOR)
	RET
