// Compares CRDs, conversion webhooks, aggregated APIs and discovery.
//
// @long
// @peers upstream
// @reads src/apiserver/customresources/ src/apiserver/aggregation/ src/api/discovery/
import { aggregationScenarios } from "./aggregation.ts";
import { customResourceScenarios } from "./custom-resources.ts";
import { schemaScenarios } from "./schemas.ts";
import { describeScenarios } from "./suite.ts";

describeScenarios(
  "extensions",
  {},
  { ...aggregationScenarios, ...customResourceScenarios, ...schemaScenarios },
);
