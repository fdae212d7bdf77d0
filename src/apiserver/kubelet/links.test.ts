// @integration
import { expect, test } from "bun:test";
import { rewriteHtmlLinks, rewriteLink } from "./links.ts";

const page = {
  prefix: "/api/v1/namespaces/default/pods/web/proxy",
  hosts: ["10.0.0.5:80", "localhost:8001"],
};

test("links to the page's host lead through the proxy, and no others", () => {
  const rows: [link: string, expected: string][] = [
    ["/a?b=c#d", `${page.prefix}/a?b=c#d`],
    ["http://10.0.0.5:80/a/", `${page.prefix}/a/`],
    [`${page.prefix}/a`, `${page.prefix}/a`],
    ["http://localhost:8001/a", `${page.prefix}/a`],
    ["a/b", "a/b"],
    ["https://example.com/a", "https://example.com/a"],
    ["mailto:a@b.c", "mailto:a@b.c"],
    ["#top", "#top"],
  ];
  for (const [link, expected] of rows) expect(rewriteLink(link, page)).toBe(expected);
});

test("a page keeps everything but its links", () => {
  const html = `<!-- <a href="/no"> --><A class=x HREF='/a?b=1&amp;c=2'>/a</A><img src=/i.png alt="/i"><script src="/s.js">if (a < b) "<a href='/no'>"</script><p title="/a">`;
  const { prefix } = page;
  expect(rewriteHtmlLinks(html, page)).toBe(
    `<!-- <a href="/no"> --><A class=x HREF="${prefix}/a?b=1&amp;c=2">/a</A><img src="${prefix}/i.png" alt="/i"><script src="${prefix}/s.js">if (a < b) "<a href='/no'>"</script><p title="/a">`,
  );
});

test.each(["<!--", "<a ", '<a "', "<script>", "<a href", "a"])(
  "a page that repeats %s without an end is passed on in linear time",
  (text) => {
    const html = `<a ${text.repeat(200_000)}`;
    const before = process.cpuUsage();
    expect(rewriteHtmlLinks(html, { prefix: "/p", hosts: [] }) === html).toBe(true);
    // Quadratic work would take minutes.
    expect(process.cpuUsage(before).user).toBeLessThan(3_000_000);
  },
);
