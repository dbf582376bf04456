import { mkdir, mkdtemp, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { inspect, stripVTControlCharacters } from 'node:util';
import { EngramError } from '@engram/kernel';
import { isError } from '@engram/kernel/internal/realms';
import { seconds } from '../checkers/checker.js';
import { impairments } from '../clusters/conditions.js';
import { faultInWords, isRepair } from '../clusters/fault.js';
import { Drawing } from '../report/drawing.js';
import { escaped } from '../report/escaped.js';
import { pageOf, storyOf } from '../report/frame.js';
import type { Failure, ServiceRun } from './service-run.js';

const places: Record<Failure['source'], string> = {
  start: 'in start',
  workload: 'in the workload',
  hang: 'in the workload',
  close: 'in close',
  invariant: 'in the invariant',
  process: 'in a process',
  host: 'outside its host',
  orchestrator: 'under the orchestrator',
};

/** Writes the page of a failed run. The message has everything, because test runners print little else of an error. */
export async function failureOf(run: ServiceRun, advice: string, directory: string | undefined): Promise<EngramError> {
  const { source, error, atMs } = run.failure!;
  const { seed } = run.plan;
  const what = stripVTControlCharacters(isError(error) ? error.message.trim() : inspect(error));
  const faults = [
    ...run.nemesis.caused.map((fault) => `${seconds(fault.atMs)}  ${faultInWords(fault)}`),
    ...run.changes.map((change) => `${seconds(change.atMs)}  ${change.text}`),
  ];
  const hash = run.world.hash();
  const page = await save(servicePage(run, what, advice), `seed-${seed}-${hash}.html`, directory).catch(
    (cause: Error) => cause,
  );
  const lines = [
    `Seed ${seed} fails ${places[source]} at ${seconds(atMs)}: ${what}`,
    // The usual hint of a failed assertion asks for a bug report to Engram.
    ...(error instanceof EngramError && (source === 'host' || error.code !== 'assertion_failed') ? [error.hint] : []),
    faults.length === 0 ? 'It needs no fault.' : 'These faults are enough:',
    ...faults.map((fault) => `  ${fault}`),
    typeof page === 'string' ? `Timeline: ${page}` : `The timeline could not be written: ${page.message}`,
    advice,
  ];
  return new EngramError('assertion_failed', lines.join('\n'), {
    cause: error,
    hint: advice,
    details: { seed, hash, faults, ...(typeof page === 'string' && { page }) },
  });
}

async function save(html: string, name: string, given: string | undefined): Promise<string> {
  const directory = given ?? (await mkdtemp(join(tmpdir(), 'netsim-')));
  await mkdir(directory, { recursive: true });
  await writeFile(join(directory, name), html);
  return resolve(directory, name);
}

function servicePage(run: ServiceRun, what: string, advice: string): string {
  const { source, error, atMs } = run.failure!;
  const { seed } = run.plan;
  const story = [
    ...run.nemesis.caused.map((fault) => ({
      atMs: fault.atMs,
      kind: isRepair(fault) ? 'repair' : 'fault',
      text: faultInWords(fault),
    })),
    ...run.changes.map((change) => ({ ...change, kind: 'fault' })),
    ...run.notes.map((note) => ({ ...note, kind: 'news' })),
  ].sort((a, b) => a.atMs - b.atMs);
  const checks = [{ checker: source, violations: [`${seconds(atMs)}: ${what}`] }];
  return pageOf(
    { plan: { scenario: 'service', seed }, hash: run.world.hash(), verdict: 'failed', voidBecause: [], checks },
    advice,
    {
      facts: { processes: run.names.join(', '), requests: String(run.requests.length) },
      legend:
        'Each process with <i class="impaired"></i> its faults. Requests: <i class="acknowledged"></i> succeeded <i class="failed"></i> failed <i class="unknown"></i> never ended.',
      timeline: timelineOf(run),
      sections: {
        Error: `<pre>${escaped(stripVTControlCharacters(inspect(error)))}</pre>`,
        'What happened': storyOf(story),
      },
    },
  );
}

function timelineOf({ plan, names, nemesis, requests, nowMs }: ServiceRun): Drawing {
  // The wait for the invariant would take up most of the picture.
  const plannedMs = (requests[0]?.atMs ?? nemesis.caused[0]?.atMs ?? 0) + 1.2 * plan.durationMs;
  const drawing = new Drawing(Math.min(nowMs, Math.max(plannedMs, requests.at(-1)?.atMs ?? 0)));
  const impaired = impairments(nemesis.caused, nowMs);
  for (const name of names)
    drawing.row(name, 42, [
      ...requests
        .filter(({ node }) => node === name)
        .map(({ atMs, outcome }) => drawing.line(atMs, outcome, [0, 14], `a request at ${seconds(atMs)}`)),
      ...impaired
        .filter(({ node }) => node === name || node === '*')
        .map((each) => drawing.bar({ ...each, label: `${name}: ${each.what}` }, 'impaired', each.what, 17)),
    ]);
  return drawing;
}
