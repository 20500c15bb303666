package commitlog

// FirstDamage is the lowest offset from which on records are known to be damaged; false when none are known to be.
func (l *Log) FirstDamage() (offset int64, found bool) {
	for _, s := range l.view.Load().segments {
		if damage := s.Damage(); len(damage) > 0 {
			return damage[0].From, true
		}
	}
	return 0, false
}
