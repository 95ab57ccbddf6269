// Package cuda asks NVIDIA's driver which devices a program sees. Only doctor's test job calls it,
// in a process of its own, because CUDA reads its variables once and cannot be unloaded.
package cuda
