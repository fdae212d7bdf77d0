const { scenarios } = require("./commonjs/scenarios.js");

for (const [name, run] of Object.entries(scenarios)) test(name, run, 240_000);
