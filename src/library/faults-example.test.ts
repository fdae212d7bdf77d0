// The test runner does not look in examples/.
import "../../examples/faults/operator.test.ts";
