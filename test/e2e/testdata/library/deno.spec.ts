import { scenarios } from "./scenarios.ts";

for (const [name, run] of Object.entries(scenarios)) Deno.test(name, run);
