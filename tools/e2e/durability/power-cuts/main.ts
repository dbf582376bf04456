/** `npm run durability:power-cuts -- [--form one|three|server] [--rounds 1] [--steps PATTERN] [--seed 1]` */
import { mkdtempSync, realpathSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { Random } from '@engram/kernel';
import { historyOf, lostInCut, record } from './drill.js';
import { forms } from './subjects.js';

const text = (value: string) => ({ type: 'string', default: value }) as const;
const { values } = parseArgs({ options: { form: text('one'), rounds: text('1'), steps: text('.'), seed: text('1') } });
const form = forms.find((each) => each === values.form);
if (!form) throw new Error(`--form must be one of ${forms.join(', ')}.`);

const scratch = realpathSync(mkdtempSync(join(tmpdir(), 'engram-power-cuts-')));
const history = await historyOf(await record(form, scratch));
const random = Random.fromSeed(Number(values.seed));
const steps = [...history.steps].filter(([step]) => new RegExp(values.steps).test(step));
let [cuts, failures, reads] = [0, 0, 0];
for (let round = 0; round < Number(values.rounds); round++)
  for (const [step, moments] of steps) {
    const [moment, luck] = [random.pick(moments), step === 'acknowledge' ? 0 : random.pick([0, 0.5, 0.9])];
    const problems = await lostInCut(history, moment, luck, random).catch((error: Error) => [error.message]);
    const count = history.acknowledged.filter(({ at }) => at <= moment).length;
    [cuts, failures, reads] = [cuts + 1, failures + Math.min(1, problems.length), reads + count];
    const outcome = problems.length > 0 ? `FAILED: ${problems.slice(0, 5).join(', ')}` : `${count} writes are there`;
    console.log(`${step}, line ${moment}, luck ${luck}: ${outcome}`);
  }
console.log(`${failures} of ${cuts} power cuts failed; ${reads} acknowledged writes were read.`);
if (failures > 0) console.log(`The record is in ${scratch}.`);
else rmSync(scratch, { recursive: true });
process.exitCode = failures > 0 || cuts === 0 ? 1 : 0;
