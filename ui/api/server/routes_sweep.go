package server

func (s *Server) sweepRoutes() []route {
	return []route{}
}
