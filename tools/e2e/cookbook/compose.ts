import type { CookbookNodes } from './nodes.js';
import { runProgram } from './program.js';
import type { Script } from './script.js';
import { shellLine } from './shell-lines.js';

/** A project of its own has volumes of its own, so the memories of another cluster from the same file stay. */
const command = ['docker', 'compose', '-f', 'deployments/docker/cluster/compose.yaml', '-p', 'engram-cookbook'];

/** The three containers of `deployments/docker/cluster`. */
export function compose(script: Script): CookbookNodes {
  const all = [1, 2, 3].map((number) => ({ name: `engram-node${number}`, url: `http://127.0.0.1:${7431 + number}` }));
  const last = all.at(-1)!.name;
  const type = async (...args: readonly string[]): Promise<void> => {
    script.typed(shellLine([...command, ...args]));
    await runProgram([...command, ...args]);
  };
  return {
    all,
    async startAll() {
      await type('down', '--volumes');
      await type('up', '--detach', '--wait');
    },
    async stopLast() {
      await type('stop', last);
      return Number((await runProgram(['docker', 'inspect', '--format', '{{.State.ExitCode}}', last])).text);
    },
    startLast: () => type('up', '--detach', '--wait', last),
    log: ({ name }) => runProgram([...command, 'logs', '--no-log-prefix', name]),
    async end({ keep }) {
      await (keep ? type('stop') : type('down', '--volumes'));
      return keep ? `the stopped containers: ${shellLine([...command, 'logs'])}` : undefined;
    },
  };
}
