// The test runner does not look in examples/.
//
// @integration
import "../../examples/faults/operator.test.ts";
