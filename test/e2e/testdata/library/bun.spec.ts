import { test } from "bun:test";
import { scenarios } from "./scenarios.js";

for (const [name, run] of Object.entries(scenarios)) test(name, run, 240_000);
