//go:build !amd64 && !arm64

package vector

const hasKernels = false

const noKernel = "vector: this processor has no kernels"

func onesCountBlocks(b *byte, n int) int                             { panic(noKernel) }
func andBlocks(dst, a, b *byte, n int)                               { panic(noKernel) }
func orBlocks(dst, a, b *byte, n int)                                { panic(noKernel) }
func xorBlocks(dst, a, b *byte, n int)                               { panic(noKernel) }
func andNotBlocks(dst, a, b *byte, n int)                            { panic(noKernel) }
func notBlocks(dst, a, b *byte, n int)                               { panic(noKernel) }
func maxUnpackBlocks(registers, packed *byte, n int)                 { panic(noKernel) }
func packBlocks(packed, registers *byte, n int)                      { panic(noKernel) }
func foldBlocks(state *[16]byte, factors *[2]uint64, b *byte, n int) { panic(noKernel) }

func dotInt8Blocks(a, b *int8, n int) int32                  { panic(noKernel) }
func dotInt16Blocks(a *int16, b *int8, n int) int32          { panic(noKernel) }
func dotFloat32Blocks(a, b *byte, n int) float64             { panic(noKernel) }
func squaredDistanceFloat32Blocks(a, b *byte, n int) float64 { panic(noKernel) }
