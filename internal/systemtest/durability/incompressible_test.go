package durability

import "math/rand/v2"

// incompressible returns a value of 64 KiB. Such values fill a disk, because no rewrite of the AOF makes them shorter.
func incompressible(number int) string {
	value := make([]byte, 64<<10)
	_, _ = rand.NewChaCha8([32]byte{byte(number), byte(number >> 8)}).Read(value)
	return string(value)
}
