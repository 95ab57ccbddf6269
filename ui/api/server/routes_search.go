package server

func (s *Server) searchRoutes() []route {
	return []route{}
}
