// Package mappedpages takes the pages of a mapped file out of this process's resident memory. The kernel maps again what is used, from its
// cache, and may reclaim the rest before the memory of experiments.
package mappedpages
