// Reads the files of a chart from which its cases are generated.
import { existsSync, mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { isPartial, type Templates, withFastKeys } from "../generate/templates.ts";
import type { ChartSource } from "../generate/values.ts";
import { type Chart, copyWithout, readMetadata, unpacked } from "./chart.ts";
import { dependenciesOf, subchartLocationsOf } from "./dependencies.ts";
import { below, isDirectory, type Location, readText } from "./files.ts";
import { mergedValuesOf, orNothing } from "./values.ts";
import type { Workspace } from "./workspace.ts";

/** A chart's own templates, in the same order on every machine. Helm skips hidden files. */
export function templatesOf({ path }: Location): Templates {
  const directory = join(path, "templates");
  if (!isDirectory(directory)) return new Map();
  const names = readdirSync(directory, { recursive: true, encoding: "utf8" })
    .filter((name) => !name.startsWith("."))
    .filter((name) => statSync(join(directory, name), { throwIfNoEntry: false })?.isFile())
    .sort();
  return new Map(
    names.map((name) => [`templates/${name}`, readFileSync(join(directory, name), "utf8")]),
  );
}

/** A chart that is rendered many times needs a faster copy, if it generates certificates. */
export function withFastTemplates(chart: Chart, workspace: Workspace): Chart {
  const templates = [...templatesOf(chart)];
  if (templates.every(([, text]) => withFastKeys(text) === text)) return chart;
  const path = copyWithout("templates", chart, workspace);
  for (const [file, text] of templates) {
    mkdirSync(dirname(join(path, file)), { recursive: true });
    writeFileSync(join(path, file), withFastKeys(text));
  }
  return { ...chart, path };
}

/** The text of a chart's file, which is empty if there is none. */
export const textIn = (chart: Location, file: string): string =>
  existsSync(join(chart.path, file)) ? readText(below(chart, file)) : "";

/** The API versions for which a chart's own templates ask `.Capabilities`. */
export const apiConditionsOf = (chart: Location): { file: string; api: string }[] =>
  [...templatesOf(chart)]
    .filter(([file]) => /\.(ya?ml|tpl)$/i.test(file))
    .flatMap(([file, text]) =>
      [...text.matchAll(/APIVersions\.Has\s+"([^"]+)"/g)].map(([, api]) => ({
        file: join(chart.name, file),
        api: api!,
      })),
    );

export async function readSource(
  chart: Chart,
  crds: ChartSource["crds"],
  workspace: Workspace,
): Promise<ChartSource> {
  const helpers = new Map<string, string>();
  const subcharts = dependenciesOf(chart).flatMap(({ alias }) => alias ?? []);
  for (const location of subchartLocationsOf(chart)) {
    const subchart = await unpacked(location, workspace);
    const name = String(readMetadata(subchart).name);
    subcharts.push(name, "global");
    for (const [file, text] of templatesOf(subchart))
      if (isPartial(file)) helpers.set(`charts/${name}/${file}`, text);
  }
  return {
    ...mergedValuesOf(chart, workspace.cwd),
    templates: new Map([...helpers, ...templatesOf(chart)]),
    valuesText: textIn(chart, "values.yaml"),
    schema: orNothing(() => JSON.parse(textIn(chart, "values.schema.json"))),
    subcharts,
    crds,
  };
}
