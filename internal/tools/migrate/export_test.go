package migrate

// ForgetLongest has every value take the way of those that are too long for RESTORE.
func (s *Server) ForgetLongest() { s.longest = 0 }
