package api

// Scheduling holds a lab's queue settings.
type Scheduling struct {
	// Order is the queue order within one priority: fair, shortest or submitted.
	Order string `json:"order"`
	// Packing lets small experiments share a GPU.
	Packing bool `json:"packing"`
	// TimeSlicing lets a waiting experiment borrow the GPUs of a resumable run that has held them
	// for at least MinSlice seconds.
	TimeSlicing bool    `json:"time_slicing"`
	MinSlice    float64 `json:"min_slice_s"`
	// AvoidOutside keeps runs off GPUs on which someone else has computed outside the queue in the
	// last ten minutes.
	AvoidOutside bool `json:"avoid_outside"`
	// These are always true. The clients of release 23094862 disable the settings without them.
	Available             bool `json:"available"`
	TimeSlicingAvailable  bool `json:"time_slicing_available"`
	AvoidOutsideAvailable bool `json:"avoid_outside_available"`
}

// SchedulingPatch changes the settings that are present in it.
type SchedulingPatch struct {
	Order        string `json:"order,omitempty"`
	Packing      *bool  `json:"packing,omitempty"`
	TimeSlicing  *bool  `json:"time_slicing,omitempty"`
	AvoidOutside *bool  `json:"avoid_outside,omitempty"`
	// MinSlice is seconds or a string such as 30m.
	MinSlice *Duration `json:"min_slice,omitempty"`
}

// Shares holds the recent usage of users and projects, lowest first.
type Shares struct {
	// Order is the same as in Scheduling. Only the fair order uses these figures.
	Order    string  `json:"order"`
	HalfLife float64 `json:"half_life_s"`
	People   []Share `json:"people"`
	Projects []Share `json:"projects"`
	// Rates lists the factors by which GPU time is multiplied before it is added to these figures.
	Rates Rates `json:"rates"`
}

// Rates holds the charge for one second of GPU time. An ordinary run is charged 1.
type Rates struct {
	Resumable float64 `json:"resumable"`
	High      float64 `json:"high"`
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
