package kitinfo

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/fsm/spec/internal/usertext"
)

// Library is a set of components that a run takes from PyTorch or torchvision if the kit has none
// of that name. The worker's cvlab_hooks/components.py loads them.
type Library struct {
	Source string
	names  []string
}

// LibraryOf returns the library of a category, or the zero value if it has none.
func LibraryOf(category string) Library {
	switch category {
	case "model":
		return Library{"torchvision.models", strings.Fields(torchvisionModels)}
	case "optimizer":
		return Library{"torch.optim", strings.Fields("adadelta adafactor adagrad adam adamax adamw asgd nadam radam rmsprop rprop sgd")}
	case "loss":
		return Library{"torch.nn", strings.Fields(`bce bce_with_logits cosine_embedding cross_entropy ctc gaussian_nll hinge_embedding huber kl_div l1
			margin_ranking mse multi_label_margin multi_label_soft_margin multi_margin nll poisson_nll smooth_l1 soft_margin triplet_margin`)}
	case "dataset":
		return Library{"torchvision.datasets", strings.Fields("cifar10 cifar100 fashion_mnist kmnist mnist stl10 svhn")}
	}
	return Library{}
}

const torchvisionModels = `alexnet convnext_base convnext_large convnext_small convnext_tiny densenet121 densenet161 densenet169 densenet201
	efficientnet_b0 efficientnet_b1 efficientnet_b2 efficientnet_b3 efficientnet_b4 efficientnet_b5 efficientnet_b6 efficientnet_b7
	efficientnet_v2_l efficientnet_v2_m efficientnet_v2_s googlenet inception_v3 maxvit_t mnasnet0_5 mnasnet0_75 mnasnet1_0 mnasnet1_3
	mobilenet_v2 mobilenet_v3_large mobilenet_v3_small regnet_x_16gf regnet_x_1_6gf regnet_x_32gf regnet_x_3_2gf regnet_x_400mf
	regnet_x_800mf regnet_x_8gf regnet_y_128gf regnet_y_16gf regnet_y_1_6gf regnet_y_32gf regnet_y_3_2gf regnet_y_400mf regnet_y_800mf
	regnet_y_8gf resnet18 resnet34 resnet50 resnet101 resnet152 resnext50_32x4d resnext101_32x8d resnext101_64x4d shufflenet_v2_x0_5
	shufflenet_v2_x1_0 shufflenet_v2_x1_5 shufflenet_v2_x2_0 squeezenet1_0 squeezenet1_1 swin_b swin_s swin_t swin_v2_b swin_v2_s swin_v2_t
	vgg11 vgg11_bn vgg13 vgg13_bn vgg16 vgg16_bn vgg19 vgg19_bn vit_b_16 vit_b_32 vit_h_14 vit_l_16 vit_l_32 wide_resnet50_2 wide_resnet101_2
	fasterrcnn_mobilenet_v3_large_320_fpn fasterrcnn_mobilenet_v3_large_fpn fasterrcnn_resnet50_fpn fasterrcnn_resnet50_fpn_v2
	fcos_resnet50_fpn keypointrcnn_resnet50_fpn maskrcnn_resnet50_fpn maskrcnn_resnet50_fpn_v2 retinanet_resnet50_fpn
	retinanet_resnet50_fpn_v2 ssd300_vgg16 ssdlite320_mobilenet_v3_large deeplabv3_mobilenet_v3_large deeplabv3_resnet50
	deeplabv3_resnet101 fcn_resnet50 fcn_resnet101 lraspp_mobilenet_v3_large mc3_18 mvit_v1_b mvit_v2_s r2plus1d_18 r3d_18 s3d swin3d_b
	swin3d_s swin3d_t`

// Has reports whether the library has a name. Case, underscores and a final "loss" do not matter,
// so mse, mse_loss and MSELoss are the same.
func (l Library) Has(name string) bool {
	key := libraryKey(name)
	return slices.ContainsFunc(l.names, func(known string) bool { return libraryKey(known) == key })
}

func libraryKey(name string) string {
	return strings.TrimSuffix(strings.ReplaceAll(strings.ToLower(name), "_", ""), "loss")
}

// Choices returns the names that a config may use in a category: the kit's own, then those that
// are supplied from PyTorch and torchvision.
func (i *Inventory) Choices(category string) []string {
	if category == "agent" {
		return slices.Sorted(maps.Keys(i.Agents))
	}
	names := slices.Clone(i.Components[category])
	for _, name := range LibraryOf(category).names {
		if !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}

// NearestNames returns up to five names that resemble word, the closest first.
func NearestNames(word string, names []string) []string {
	if len(word) > 64 {
		return nil
	}
	word = strings.ToLower(word)
	near := slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		d := usertext.Distance(word, name)
		return (d > 2 || d >= len(name)) && (len(word) < 3 || !strings.Contains(name, word))
	})
	slices.SortStableFunc(near, func(a, b string) int { return cmp.Compare(usertext.Distance(word, a), usertext.Distance(word, b)) })
	return near[:min(len(near), 5)]
}
