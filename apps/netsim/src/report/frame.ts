import type { AnyReport } from '../any-run.js';
import { verdictLine } from '../cli/show-report.js';
import type { Drawing } from './drawing.js';
import { escaped } from './escaped.js';

/** What a page shows of any report. */
type Reported = Pick<AnyReport, 'hash' | 'verdict' | 'voidBecause'> & {
  readonly plan: { readonly scenario: string; readonly seed: number | string; readonly flaw?: string | undefined };
  readonly checks: readonly {
    readonly checker: string;
    readonly violations: readonly string[];
    readonly promise?: string;
  }[];
};

export interface PageParts {
  /** Names and values, as plain text. */
  readonly facts: Readonly<Record<string, string>>;
  /** HTML above the timeline. */
  readonly legend: string;
  readonly timeline: Drawing | undefined;
  /** Further HTML, by heading. */
  readonly sections: Readonly<Record<string, string>>;
}

/** A table of names and plain texts. */
export const tableOf = (rows: readonly (readonly [string, string])[]): string =>
  `<table>${rows.map(([name, text]) => `<tr><th>${escaped(name)}</th><td>${escaped(text)}</td></tr>`).join('')}</table>`;

/** A list of events. The `kind` of each is a class of the style sheet. */
export function storyOf(
  story: readonly { readonly atMs: number; readonly kind: string; readonly text: string }[],
): string {
  const lines = story.map(
    ({ atMs, kind, text }) => `<li class="${kind}"><time>${(atMs / 1_000).toFixed(2)}</time> ${escaped(text)}</li>`,
  );
  return `<ol class="story">${lines.join('\n')}</ol>`;
}

/**
 * A self-contained page without scripts or network requests, which its own content security policy forbids. `again`
 * is the command that repeats the run.
 */
export function pageOf(report: Reported, again: string, { facts, legend, timeline, sections }: PageParts): string {
  const { plan, hash, verdict, checks } = report;
  const title = escaped(
    `${plan.scenario}, seed ${plan.seed}${plan.flaw === undefined ? '' : `, planted flaw ${plan.flaw}`}`,
  );
  const found = checks.flatMap(({ checker, violations }) =>
    violations.map((violation) => `<li><b>${escaped(checker)}</b> ${escaped(violation)}</li>`),
  );
  const all = {
    Violations: found.length === 0 ? '<p>None.</p>' : `<ol class="violation">${found.join('')}</ol>`,
    Timeline: `<p class="legend">${legend}</p><figure>${timeline?.svg(checks.flatMap(({ violations }) => violations)) ?? ''}</figure>`,
    Checks: tableOf(
      checks.map(({ checker, violations, promise = '' }) => [
        `${violations.length === 0 ? '✓' : '✗'} ${checker}`,
        promise,
      ]),
    ),
    ...sections,
  };
  return `<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta http-equiv="Content-Security-Policy" content="default-src 'none'; style-src 'unsafe-inline'">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="color-scheme" content="light dark">
<title>${title}: netsim</title>
<style>${style}</style>
</head>
<body>
<h1>${title} <span class="verdict ${verdict}">${escaped(verdictLine(report))}</span></h1>
<pre><code>${escaped(again)}</code></pre>
${tableOf(Object.entries({ ...facts, 'trace hash': hash }))}
${Object.entries(all)
  .map(([heading, html]) => `<h2>${heading}</h2>\n${html}`)
  .join('\n')}
</body>
</html>
`;
}

/** A class sets `--c`, the colour of a bar, a line or a key of the legend. Nodes avoid red and amber, which mean trouble. */
const style = `
:root { --ink: #1c2430; --soft: #5d6878; --line: #dfe4ea; --paper: #fff; --card: #f5f7f9 }
@media (prefers-color-scheme: dark) { :root { --ink: #e6eaf0; --soft: #97a3b4; --line: #2b3442; --paper: #12161d; --card: #1a202a } }
body { font: 15px/1.5 system-ui, sans-serif; color: var(--ink); background: var(--paper); max-width: 1110px; margin: 0 auto; padding: 1rem 1.25rem 3rem }
h1 { font-size: 1.5rem } h2 { font-size: 1.1rem; margin: 1.6rem 0 .4rem } th { text-align: left; padding-right: 1em; vertical-align: top; white-space: nowrap }
pre { background: var(--card); padding: .7rem .9rem; border-radius: 8px; overflow-x: auto }
.verdict { padding: .25rem .8rem; border-radius: 99px; font-size: .85rem; vertical-align: middle; color: #fff; background: var(--c) }
.legend { font-size: .85rem; color: var(--soft) } .legend i { display: inline-block; width: 1em; height: .8em; margin-left: .6em; background: var(--c) }
figure { margin: 0; overflow-x: auto } figure > svg { min-width: 900px } rect { fill: var(--c) } line { stroke: var(--c) } path { fill: none; stroke: #4a86ec; opacity: .6 }
text { font: 11px system-ui, sans-serif; fill: #fff; pointer-events: none } text.name { text-anchor: end; fill: var(--ink) } .generation { font-size: 8px } text.grid { fill: var(--soft) } text.violation { fill: var(--c) } line.violation { stroke-dasharray: 4 3 }
.passed, .alive, .recovery, .repair { --c: #1a7f4b } .failed, .violation, .fault, .outage, .partition, .block, .member-dead { --c: #d1242f } .unknown, .trouble, .paused, .disturb, .member-suspect { --c: #c77700 }
.void, .impaired, .member-left, .member-forgotten { --c: #6b7280 } .grid, .news, .dead { --c: var(--line) } .acknowledged { --c: #8fa3ba } .member-joined, .member-restarted, .member-recovered { --c: #2f6fde } .member-updated { --c: #c026d3 }
${['2f6fde', '0d9488', '8b5cf6', '65a30d', '0891b2', 'c026d3', '64748b'].map((colour, index) => `.c${index} { --c: #${colour} }`).join(' ')}
.story { list-style: none; padding: 0 } .story li { padding: .2rem .5rem .2rem 4.6rem; text-indent: -4.2rem; border-left: 3px solid var(--c) } .violation { color: var(--c) }
time { display: inline-block; width: 3.2rem; margin-right: .75rem; text-align: right; text-indent: 0; color: var(--soft); font-variant-numeric: tabular-nums }
`;
