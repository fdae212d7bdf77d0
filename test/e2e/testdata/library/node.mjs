import { test } from "node:test";
import { scenarios } from "./out/scenarios.js";

for (const [name, run] of Object.entries(scenarios)) test(name, run);
