package schema

import (
	"math"
	"strings"
)

// A Point is the value of a GEO field, in degrees.
type Point struct{ Longitude, Latitude float64 }

const (
	// EarthRadiusMeters is that of GEODIST, and latitudeMax that of GEOADD.
	EarthRadiusMeters = 6372797.560856
	latitudeMax       = 85.05112878
)

// ParsePoint reads "longitude,latitude", or the two with a blank between them.
func ParsePoint(text string) (p Point, ok bool) {
	longitude, latitude, found := strings.Cut(text, ",")
	if !found {
		longitude, latitude, _ = strings.Cut(strings.TrimSpace(text), " ")
	}
	if p.Longitude, ok = ParseNumber(longitude); ok {
		p.Latitude, ok = ParseNumber(latitude)
	}
	return p, ok && p.IsValid()
}

// IsValid reports whether the point lies within the bounds of GEOADD.
func (p Point) IsValid() bool {
	return math.Abs(p.Longitude) <= 180 && math.Abs(p.Latitude) <= latitudeMax
}

// MetersTo returns the great-circle distance.
func (p Point) MetersTo(q Point) float64 {
	const radian = math.Pi / 180
	u, v := math.Sin((q.Latitude-p.Latitude)*radian/2), math.Sin((q.Longitude-p.Longitude)*radian/2)
	return 2 * EarthRadiusMeters * math.Asin(math.Sqrt(min(u*u+math.Cos(p.Latitude*radian)*math.Cos(q.Latitude*radian)*v*v, 1)))
}

// MetersPer returns the length of a unit: m, km, mi or ft.
func MetersPer(unit string) (meters float64, known bool) {
	switch strings.ToLower(unit) {
	case "m":
		return 1, true
	case "km":
		return 1000, true
	case "mi":
		return 1609.34, true
	case "ft":
		return 0.3048, true
	}
	return 0, false
}
