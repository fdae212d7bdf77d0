// Renders the manual as static pages, which the playground links to. They are part of its site, so
// that they match its version.
import { existsSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";

const root = join(import.meta.dirname, "../..");

const STYLE = `body { max-width: 50rem; margin: 2rem auto; padding: 0 1rem; font: 16px/1.5 system-ui, sans-serif }
pre, table { display: block; overflow-x: auto } pre { padding: 0.75rem; background: #8882 } img { max-width: 100% }
table { border-collapse: collapse } td, th { padding: 0.25rem 0.75rem; border: 1px solid #8886; text-align: left }`;

const htmlPathOf = (path: string): string => path.replace(/\.md(?=$|#)/, ".html");

function render(path: string, pages: ReadonlySet<string>): string {
  const markdown = readFileSync(join(root, path), "utf8");
  const body = new HTMLRewriter()
    .on("a[href]", {
      element(link) {
        const href = link.getAttribute("href")!;
        if (/^(#|\w+:)/.test(href)) return;
        // The site has no source files.
        if (pages.has(join(dirname(path), href.replace(/#.*/, ""))))
          link.setAttribute("href", htmlPathOf(href));
        else link.removeAndKeepContent();
      },
    })
    .on("img[src]", {
      element(image) {
        const file = join(root, dirname(path), image.getAttribute("src")!);
        if (existsSync(file))
          image.setAttribute("src", `data:image/png;base64,${readFileSync(file, "base64")}`);
      },
    })
    .transform(Bun.markdown.html(markdown, { headings: { ids: true } }));
  const title = Bun.escapeHTML(/^# (.*)/m.exec(markdown)?.[1] ?? "kubun");
  return `<!doctype html><html lang="en"><meta charset="utf-8"><meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="color-scheme" content="light dark"><title>${title}</title><style>${STYLE}</style>\n${body}</html>\n`;
}

/** The text of each page, by its path in the site. */
export function renderManual(): Map<string, string> {
  const pages = new Set([
    "README.md",
    "ARCHITECTURE.md",
    "CONTRIBUTING.md",
    ...new Bun.Glob("docs/**/*.md").scanSync(root),
  ]);
  return new Map([...pages].map((path) => [`manual/${htmlPathOf(path)}`, render(path, pages)]));
}
