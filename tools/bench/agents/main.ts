/** What the commands for agents cost, and how often the hook for prompts adds memories. */
import { resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { readSets } from '../retrieval/sets.js';
import { commandTimes } from './command-times.js';
import { promptRates } from './prompt-rates.js';
import { promptTasks } from './prompt-tasks.js';

const usage = `npm run bench -- agent-commands [--files N | --dir FOLDER | --cases FILE]

  --files  times an import, a sync and the hook for prompts of the built program, among this many files (default: 10000)
  --dir    instead counts the prompts to which the hook adds memories, in the sets of \`npm run bench -- retrieval\`
  --cases  instead counts the tasks that get their memory, and the prompts that get noise; prompt-tasks.ts has the format`;

const { values } = parseArgs({
  options: {
    files: { type: 'string', default: '10000' },
    dir: { type: 'string' },
    cases: { type: 'string' },
    help: { type: 'boolean' },
  },
});
if (values.help) console.log(usage);
else if (values.cases !== undefined)
  console.log(await promptTasks(resolve(process.env['INIT_CWD'] ?? '.', values.cases)));
else if (values.dir !== undefined)
  console.log(await promptRates(readSets(resolve(process.env['INIT_CWD'] ?? '.', values.dir))));
else if (/^[1-9]\d*$/.test(values.files)) console.log(await commandTimes(Number(values.files)));
else throw new Error(usage);
