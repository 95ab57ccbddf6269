package api

// Scheduling holds a lab's queue settings.
type Scheduling struct {
	// Order is the queue order within one priority: fair, shortest or submitted.
	Order string `json:"order"`
	// Packing lets small experiments share a GPU.
	Packing bool `json:"packing"`
	// Available is false until the cluster has been upgraded to state version 7. Until then, the
	// settings cannot be changed and no reservations can be made.
	Available bool `json:"available"`
}

// SchedulingPatch changes the settings that are present in it.
type SchedulingPatch struct {
	Order   string `json:"order,omitempty"`
	Packing *bool  `json:"packing,omitempty"`
}

// Shares holds the recent usage of users and projects, lowest first.
type Shares struct {
	// Order is the same as in Scheduling. Only the fair order uses these figures.
	Order    string  `json:"order"`
	HalfLife float64 `json:"half_life_s"`
	People   []Share `json:"people"`
	Projects []Share `json:"projects"`
}

// Share is the recent usage of one user or project.
type Share struct {
	Name string `json:"name"`
	// GPUSeconds decays with the half-life. Fraction is its share of the lab's total, from 0 to 1.
	GPUSeconds float64 `json:"gpu_seconds"`
	Fraction   float64 `json:"fraction"`
	// GPUs is the number of GPUs held now, and Waiting the number of pending experiments.
	GPUs    int64 `json:"gpus"`
	Waiting int   `json:"waiting"`
}
