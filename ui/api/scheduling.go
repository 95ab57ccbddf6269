package api

// Scheduling is what a lab has chosen about its queue.
type Scheduling struct {
	// Order says who goes first within one priority: fair, shortest or submitted.
	Order string `json:"order"`
	// Packing lets small experiments share a GPU.
	Packing bool `json:"packing"`
	// Available is false until the cluster's upgrade to state version 7 is finished. Before that, nothing can be changed or reserved.
	Available bool `json:"available"`
}

// SchedulingPatch changes the settings that it names.
type SchedulingPatch struct {
	Order   string `json:"order,omitempty"`
	Packing *bool  `json:"packing,omitempty"`
}

// Shares are what people and projects have used lately, the least first.
type Shares struct {
	// Order is as in Scheduling; only fair goes by these figures.
	Order    string  `json:"order"`
	HalfLife float64 `json:"half_life_s"`
	People   []Share `json:"people"`
	Projects []Share `json:"projects"`
}

// Share is the recent usage of one person or project.
type Share struct {
	Name string `json:"name"`
	// GPUSeconds decay with the half-life. Fraction is their part of the lab's, from 0 to 1.
	GPUSeconds float64 `json:"gpu_seconds"`
	Fraction   float64 `json:"fraction"`
	// GPUs are held now, and Waiting counts the pending experiments.
	GPUs    int64 `json:"gpus"`
	Waiting int   `json:"waiting"`
}
