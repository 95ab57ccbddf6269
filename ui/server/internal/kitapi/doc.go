// Package kitapi answers scripts that were written for cvlab-kit's own server, in that server's shapes over the state of this cluster.
package kitapi
