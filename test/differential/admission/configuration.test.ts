// Compares the admission plugins that are off by default, under several configuration files.
//
// @long
// @peers upstream
// @reads src/apiserver/admission/ src/components/apiserver/admission-flags.ts
import { suites } from "./optional.ts";
import { describeScenarios } from "./suite.ts";

for (const [title, [configuration, scenarios]] of Object.entries(suites))
  describeScenarios(title, configuration, scenarios);
