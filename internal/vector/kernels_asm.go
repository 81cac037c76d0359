//go:build amd64 || arm64

package vector

const hasKernels = true

// In these kernels n is a positive multiple of blockBytes. It counts registers where there are any, and those kernels may touch
// four bytes behind the packed ones.

//go:noescape
func onesCountBlocks(b *byte, n int) int

//go:noescape
func andBlocks(dst, a, b *byte, n int)

//go:noescape
func orBlocks(dst, a, b *byte, n int)

//go:noescape
func xorBlocks(dst, a, b *byte, n int)

//go:noescape
func andNotBlocks(dst, a, b *byte, n int)

//go:noescape
func notBlocks(dst, a, b *byte, n int)

//go:noescape
func maxUnpackBlocks(registers, packed *byte, n int)

//go:noescape
func packBlocks(packed, registers *byte, n int)

//go:noescape
func foldBlocks(state *[16]byte, factors *[2]uint64, b *byte, n int)

// In the kernels of products.go n counts numbers. It is a positive multiple of their lanes, and at most productsMax.

//go:noescape
func dotInt8Blocks(a, b *int8, n int) int32

//go:noescape
func dotInt16Blocks(a *int16, b *int8, n int) int32

//go:noescape
func dotFloat32Blocks(a, b *byte, n int) float64

//go:noescape
func squaredDistanceFloat32Blocks(a, b *byte, n int) float64
