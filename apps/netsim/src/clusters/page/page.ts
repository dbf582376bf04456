import { verdictLine } from '../../cli/show-report.js';
import { escaped } from '../../report/escaped.js';
import type { ClusterHistory } from '../history.js';
import type { ClusterReport } from '../run-cluster.js';
import { clusterScenarioNamed } from '../scenarios.js';
import { summaryOf, type ClusterSummary } from '../show-cluster.js';
import type { StoryLine } from '../story.js';
import { inSeconds } from './bars.js';
import { style } from './style.js';
import { timelineHtml } from './timeline.js';

/**
 * A self-contained page without scripts or network requests, which its own content security policy forbids. `again`
 * is the command that repeats the run.
 */
export function clusterPage(
  report: ClusterReport,
  history: ClusterHistory | undefined,
  story: readonly StoryLine[],
  again: string,
): string {
  const { plan, checks, verdict } = report;
  const violations = checks.flatMap((check) => check.violations);
  const title = `${plan.scenario}, seed ${plan.seed}`;
  return `<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta http-equiv="Content-Security-Policy" content="default-src 'none'; style-src 'unsafe-inline'">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="color-scheme" content="light dark">
<title>${escaped(title)}: netsim</title>
<style>${style}</style>
</head>
<body>
<header>
<p class="verdict ${verdict}">${escaped(verdictLine(report))}</p>
<h1>${escaped(title)}</h1>
<p>${escaped(clusterScenarioNamed(plan.scenario).summary)}${plan.flaw === undefined ? '' : ` <strong>With a planted bug: ${escaped(plan.flaw)}.</strong>`}</p>
</header>
${history ? `${facts(summaryOf(history))}\n${timelineHtml(history, violations)}` : ''}
<h2>Checks</h2>
<ul class="checks">${checks.map((check) => checkHtml(check, violations)).join('')}</ul>
<h2>What happened</h2>
<ol class="story">${story.map(({ atMs, kind, text }) => `<li class="${kind}"><time>${(atMs / 1_000).toFixed(2)}</time> ${escaped(text)}</li>`).join('\n')}</ol>
<h2>Repeat it</h2>
<pre>${escaped(again)}</pre>
</body>
</html>
`;
}

function facts({ acknowledged, failed, unknown, outagesMs, failovers }: ClusterSummary): string {
  const longest = Math.max(...outagesMs);
  const shown: readonly (readonly [string, string, string])[] = [
    [
      inSeconds(longest),
      'longest time without a write',
      longest >= 1_000 ? `partition ${outagesMs.indexOf(longest)}` : '',
    ],
    [String(failovers), failovers === 1 ? 'failover' : 'failovers', ''],
    [String(acknowledged), 'writes acknowledged', ''],
    [String(failed), 'failed', ''],
    [String(unknown), 'of unknown outcome', ''],
  ];
  return `<dl>${shown.map(([value, name, more]) => `<div><dd>${escaped(value)}</dd><dt>${escaped(name)}${more === '' ? '' : ` <small>${escaped(more)}</small>`}</dt></div>`).join('')}</dl>`;
}

/** A check with its violations, which have the same numbers as the lines on the timeline. */
function checkHtml({ checker, promise, violations }: ClusterReport['checks'][number], all: readonly string[]): string {
  const found = violations.map((violation) => `<li value="${all.indexOf(violation) + 1}">${escaped(violation)}</li>`);
  return `<li class="${found.length === 0 ? 'kept' : 'broken'}"><b>${escaped(checker)}</b> ${escaped(promise)}${found.length === 0 ? '' : `<ol>${found.join('')}</ol>`}</li>`;
}
