package credential

// Matches returns the parts of a text that the mask hides.
func (m Mask) Matches(text []byte) (parts []string) {
	for _, s := range m.find(text, false) {
		parts = append(parts, string(text[s.From:s.To]))
	}
	return parts
}
