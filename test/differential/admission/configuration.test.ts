// Compares the admission plugins that are off by default, under several configuration files.
//
// @long
// @peers upstream
// @reads src/apiserver/admission/ src/components/apiserver/admission-flags.ts
import { expect, test } from "bun:test";
import { invalidConfigurations, suites } from "./configurations.ts";
import { startPrograms } from "./programs.ts";
import { describeScenarios, lacksPrograms, TIMEOUT } from "./suite.ts";

for (const [title, [configuration, scenarios]] of Object.entries(suites))
  describeScenarios(title, configuration, scenarios);

for (const [title, configuration] of Object.entries(invalidConfigurations))
  test.skipIf(lacksPrograms)(
    `both servers refuse to start with ${title}`,
    async () => {
      await using programs = await startPrograms(configuration);
      for (const { failure } of programs.both)
        expect(failure).toContain(configuration.plugins![0]!);
    },
    TIMEOUT,
  );
