package formats

// Strides describes the epochs that an output names. A program may print its values without a
// position, and name an epoch only when it saves or lowers its learning rate.
type Strides struct {
	// Evaluated is set if a held-out value has preceded the first position.
	Evaluated bool `json:"evaluated,omitempty"`
	// Trained is set if there was a training loss.
	Trained bool `json:"trained,omitempty"`
	// Reliable is set if a position had a result, a total or a batch, or preceded the training.
	Reliable bool `json:"reliable,omitempty"`
	// Short and Long count the advances by one epoch and by more. Epoch is the highest.
	Short int     `json:"short,omitempty"`
	Long  int     `json:"long,omitempty"`
	Epoch float64 `json:"epoch,omitempty"`
}

// Begun reports whether there was a line with a position.
func (s *Strides) Begun() bool { return s.Reliable || s.Short+s.Long > 0 }

// AddEpoch records a line that names an epoch and reports nothing else.
func (s *Strides) AddEpoch(epoch float64) {
	switch {
	case epoch > s.Epoch+1:
		s.Long++
	case epoch > s.Epoch, !s.Begun():
		s.Short++
	}
	s.Epoch = max(s.Epoch, epoch)
}

// AddLoss records a training loss.
func (s *Strides) AddLoss() {
	s.Reliable = s.Reliable || (s.Begun() && !s.Trained)
	s.Trained = true
}

// Occasional reports whether the lines that name an epoch are no positions, because they would put
// the values of several epochs at one step.
func (s *Strides) Occasional() bool {
	return s.Evaluated && !s.Reliable && s.Long > 0 && s.Long >= s.Short
}
