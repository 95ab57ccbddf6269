// Package kitapi serves scripts written for cvlab-kit's own server. It presents this cluster's
// state in that server's formats.
package kitapi
