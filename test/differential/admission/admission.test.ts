// Compares the default admission plugins, and what webhooks and policies receive.
//
// @peers upstream
import { pluginScenarios } from "./plugins.ts";
import { policyScenarios } from "./policies.ts";
import { describeScenarios } from "./suite.ts";
import { webhookScenarios } from "./webhooks.ts";

describeScenarios(
  "without a configuration",
  {},
  { ...pluginScenarios, ...webhookScenarios, ...policyScenarios },
);
