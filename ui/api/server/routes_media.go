package server

func (s *Server) mediaRoutes() []route {
	return []route{}
}
