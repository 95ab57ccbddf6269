package sched

import (
	"github.com/deveronica/cvlab/fsm/lib/bytesize"
	"github.com/deveronica/cvlab/fsm/message"
)

// request describes a need, such as "2 GPUs of one node with 20 GiB free each, where zone=b".
func (n *need) request(s *survey) message.Message {
	request := n.requestOfNode(s)
	if n.nodes > 1 {
		request = n.requestOfGang()
	}
	if n.leastMemory > 0 {
		request = message.New("plan.larger_after_oom", "slots", request, "memory", bytesize.GiB(n.leastMemory))
	}
	if !n.resources.IsZero() {
		amount := amountOf(n.resources, n.resources, true)
		if n.nodes > 1 {
			amount = message.New("plan.per_node", "resources", amount)
		}
		request = message.New("plan.with_resources", "slots", request, "resources", amount)
	}
	if n.whereText != "" {
		request = message.New("plan.where", "slots", request, "labels", n.whereText)
	}
	return request
}

func (n *need) requestOfNode(s *survey) message.Message {
	request := message.New("plan.cpu_slot")
	switch {
	case n.indexText != "":
		request = message.New("plan.gpu_indexes", "indexes", n.indexes)
	case n.gpus > 0:
		request = n.amount(n.gpus)
	}
	switch {
	case n.nodeID != "":
		request = message.New("plan.on_node", "slots", request, "node", s.nameOf(n.nodeID))
	case n.node != "":
		request = message.New("plan.on_node", "slots", request, "node", n.node)
	case n.gpus > 1:
		request = message.New("plan.on_one_node", "slots", request)
	}
	switch {
	case n.memory > 0 && n.gpus > 1:
		return message.New("plan.with_memory_each", "slots", request, "memory", bytesize.GiB(n.memory))
	case n.memory > 0:
		return message.New("plan.with_memory", "slots", request, "memory", bytesize.GiB(n.memory))
	}
	return request
}

func (n *need) requestOfGang() message.Message {
	if n.gpus == 0 {
		return message.New("plan.gang_of_cpu_slots", "nodes", n.nodes)
	}
	request := message.New("plan.gang_of_gpus", "nodes", n.nodes, "gpus", n.gpus)
	if n.memory > 0 {
		return message.New("plan.gang_with_memory", "slots", request, "memory", bytesize.GiB(n.memory))
	}
	return request
}

// amount describes count slots of the kind that the need requests.
func (n *need) amount(count int) message.Message {
	if n.gpus == 0 {
		return message.New("plan.cpu_slots", "count", count)
	}
	return message.New("plan.gpus", "count", count)
}

// additional describes count missing slots of the kind that the need requests.
func (n *need) additional(count int) message.Message {
	if n.gpus == 0 {
		return message.New("plan.more_cpu_slots", "count", count)
	}
	return message.New("plan.more_gpus", "count", count)
}
