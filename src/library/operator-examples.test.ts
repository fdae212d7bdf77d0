// The test runner does not look in examples/.
//
// @integration
import "../../examples/teams/teams.test.ts";
import "../../examples/website-operator/websites.test.ts";
