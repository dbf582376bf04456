/** What the commands for agents cost. */
import { parseArgs } from 'node:util';
import { commandTimes } from './command-times.js';

const usage = `npm run bench -- agent-commands [--files N]

  --files  times an import, a sync and the hook for prompts of the built program, among this many files (default: 10000)`;

const { values } = parseArgs({
  options: {
    files: { type: 'string', default: '10000' },
    help: { type: 'boolean' },
  },
});
if (values.help) console.log(usage);
else if (/^[1-9]\d*$/.test(values.files)) console.log(await commandTimes(Number(values.files)));
else throw new Error(usage);
