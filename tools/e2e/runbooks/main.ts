/**
 * `npm run runbooks`: runs every command of the runbooks against real nodes, and compares what it says with the page.
 * `-- disk-full keys` runs only these pages, and `--update` writes what the commands say into them. How a page says
 * what is run is in page.ts, and what may differ in compare.ts.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { join, relative, resolve } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { complaintAboutBuild } from '../../bench/build-check.js';
import { Script } from '../cookbook/script.js';
import { idsInstead, isAsPrinted } from './compare.js';
import { prepare, whyNot } from './machines.js';
import { stepsOf, withOutput, type Command, type Output, type Step } from './page.js';
import { missingWorld, World, type Outcome } from './world.js';
import { namesIn } from '../../workspace/checkout.mjs';

const root = resolve(import.meta.dirname, '../../..');
/** The longest that one block may take. */
const limitMs = 180_000;
/** The same on a page that needs Docker, Kubernetes or the like, where one block waits for several nodes to move or restart. */
const limitWithNeedsMs = 600_000;
/** The longest that Docker, Kubernetes and the like may take to start. */
const setUpMs = 240_000;

const { values, positionals } = parseArgs({
  options: { update: { type: 'boolean', default: false } },
  allowPositionals: true,
});
/** How long a block is repeated until it says what the page prints. */
const repeatMs = values.update ? 15_000 : 90_000;
const runbooks = join(root, 'docs/operations');
const pages = [
  join(root, 'README.md'),
  join(root, 'apps/server/README.md'),
  join(root, 'docs/agents.md'),
  join(root, 'docs/memories.md'),
  join(root, 'docs/notes.md'),
  join(root, 'docs/clustered-service.md'),
  ...namesIn(runbooks)
    .filter((name) => name.endsWith('.md'))
    .map((name) => join(runbooks, name)),
];
const nameOf = (page: string): string => relative(root, page).replace('docs/operations/', '').replace('.md', '');
const unknown = positionals.filter((name) => !pages.some((page) => nameOf(page) === name));
const missing = missingWorld();
if (unknown.length > 0 || missing !== undefined) {
  console.error(missing ?? `No such page: ${unknown.join(', ')}. Pages: ${pages.map(nameOf).join(' ')}.`);
  process.exit(2);
}

const from = complaintAboutBuild(['apps/server']) === undefined ? 'build' : 'source';
const script = new Script();
const notRun: string[] = [];
for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => process.exit(1));

for (const page of pages.filter((page) => positionals.length === 0 || positionals.includes(nameOf(page))))
  await runPage(page);

for (const each of notRun) console.log(`not run  ${each}`);
process.exitCode = script.summary();
console.log(`${notRun.length} blocks not run. The program was that of the ${from}.`);

async function runPage(page: string): Promise<void> {
  let steps: readonly Step[];
  try {
    steps = stepsOf(readFileSync(page, 'utf8'), whyNot);
  } catch (error) {
    return script.expect(`${relative(root, page)} can be read`, false, (error as Error).message);
  }
  const where = (line: number): string => `${relative(root, page)}:${line}`;
  for (const step of steps) if (step.kind === 'not run') notRun.push(`${where(step.line)}  ${step.reason}`);
  if (!steps.some((step) => step.kind === 'command' && step.shown)) return;
  script.heading(relative(root, page));
  const world = new World(from);
  const blockMs = steps.some(({ kind }) => kind === 'need') ? limitWithNeedsMs : limitMs;
  const updates: [Output, string][] = [];
  const ids = new Map<string, string>();
  let isRight = false;
  try {
    await world.open();
    for (const command of steps) {
      if (command.kind === 'need') await world.setUp(prepare(command.name, world.directory), setUpMs);
      if (command.kind !== 'command') continue;
      const answer = await runCommand(world, blockMs, {
        ...command,
        script: withIds(command.script, ids),
        output: command.output && { ...command.output, text: withIds(command.output.text, ids) },
      });
      for (const [example, id] of idsInstead(command.output?.text ?? '', answer.output)) ids.set(example, id);
      const made = new Map([...ids].map(([example, id]) => [id, example]));
      if (values.update && answer.differs) updates.push([command.output!, withIds(answer.output, made)]);
      isRight = answer.wrongCodes.length === 0 && (values.update || !answer.differs);
      const firstLine = command.script.trim().split('\n')[0]!;
      script.expect(
        `${where(command.line)}  ${command.shown ? '' : '(not shown) '}${firstLine}`,
        isRight,
        [
          ...answer.wrongCodes,
          ...(answer.differs ? ['The page prints:', command.output!.text] : []),
          'The commands said:',
          answer.output,
        ].join('\n'),
      );
      if (isRight && !command.shown && command.script.includes('nothing_is_lost')) script.answered(answer.output);
      // What follows relies on this step.
      if (!isRight) break;
    }
  } catch (error) {
    isRight = false;
    script.expect(`${relative(root, page)} can be followed`, isRight, (error as Error).message);
  } finally {
    await world.close();
    if (isRight) world.remove();
    else console.log(`Logs are in ${world.directory}. Only this page: npm run runbooks -- ${nameOf(page)}`);
  }
  if (updates.length === 0) return;
  // From the end, so that the lines of earlier blocks stay where they are.
  const text = readFileSync(page, 'utf8');
  writeFileSync(
    page,
    updates.reduceRight((text, [output, said]) => withOutput(text, output, said), text),
  );
}

function withIds(script: string, ids: ReadonlyMap<string, string>): string {
  return [...ids].reduce((text, [example, id]) => text.replaceAll(example, id), script);
}

interface Answer {
  readonly output: string;
  readonly differs: boolean;
  /** Exit codes that the page does not expect. */
  readonly wrongCodes: readonly string[];
}

async function runCommand(world: World, blockMs: number, command: Command): Promise<Answer> {
  for (const began = performance.now(); ; await pause(250)) {
    const answer = answerTo(command, await world.run(command.script, command.line, blockMs));
    const isRight = !answer.differs && answer.wrongCodes.length === 0;
    if (isRight || !command.repeat || performance.now() - began > repeatMs) return answer;
  }
}

function answerTo({ exitCodes, output: printed }: Command, { output, failed }: Outcome): Answer {
  const lines = [...new Set([...exitCodes.keys(), ...failed.keys()])].sort((a, b) => a - b);
  return {
    output,
    differs: printed !== undefined && !isAsPrinted(printed.text, output),
    wrongCodes: lines.flatMap((line) => {
      const [wanted, code] = [exitCodes.get(line) ?? 0, failed.get(line) ?? 0];
      return wanted === code ? [] : [`Line ${line} exits with ${code}, and should with ${wanted}.`];
    }),
  };
}
