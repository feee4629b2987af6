package resource

import (
	"encoding/json"
	"fmt"
)

// WithDetails returns the observation with a typed payload, which DetailsOf decodes. It panics if the type of details
// cannot be encoded as JSON.
func (o Observed) WithDetails(details any) Observed {
	b, err := json.Marshal(details)
	if err != nil {
		panic(fmt.Sprintf("encoding %T: %v", details, err))
	}
	o.Details = b
	return o
}

// DetailsOf returns the payload of an observation, or the zero T if it has no payload of that type.
func DetailsOf[T any](o Observed) T {
	var details, none T
	if json.Unmarshal(o.Details, &details) != nil {
		return none
	}
	return details
}
