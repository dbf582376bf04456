/** A process with the built `openCluster`, which runs the functions of a test. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { Cluster, OpenClusterOptions } from '@engram/cluster';
import { endWithThisProcess } from './end-with-this-process.js';

export interface ServiceSurroundings {
  /** @default this one */
  readonly checkout?: string;
  readonly environment?: NodeJS.ProcessEnv;
  /** Needs root. */
  readonly user?: { readonly uid: number; readonly gid: number };
}

export interface ServiceProcess {
  readonly pid: number;
  output(): string;
  /** The function is sent as text, so it can use only its arguments and globals, among which is `fs`. */
  run<Result>(work: (cluster: Cluster) => Result): Promise<Awaited<Result>>;
  kill(): Promise<unknown>;
}

// Another user may be unable to read the checkout, so a first start loads all code, and the add-on that locks.
const program = `
  const { entry, options, user } = JSON.parse(process.argv[1]);
  const opening = import(entry).then(async ({ openCluster }) => {
    if (user) {
      const directory = fs.mkdtempSync(path.join(os.tmpdir(), 'engram-loading-'));
      const first = openCluster({ directory, partitions: 1 });
      await first.ready().then(() => first.close());
      fs.rmSync(directory, { recursive: true });
      process.chdir('/'), process.setgroups([]), process.setgid(user.gid), process.setuid(user.uid);
    }
    return openCluster(options);
  });
  process.on('message', ({ id, work }) =>
    opening.then(eval(work)).then(
      (value) => process.send({ id, value }),
      ({ code, message, hint }) => process.send({ id, error: { code, message, hint } }),
    ),
  );`;

export function startService(options: OpenClusterOptions, surroundings: ServiceSurroundings = {}): ServiceProcess {
  const { checkout = resolve(import.meta.dirname, '../../..'), environment, user } = surroundings;
  const entry = pathToFileURL(join(checkout, 'packages/cluster/dist/index.js'));
  const child = spawn(process.execPath, ['-e', program, JSON.stringify({ entry, options, user })], {
    env: { ...process.env, ...environment },
    stdio: ['ignore', 'ignore', 'pipe', 'ipc'],
  });
  endWithThisProcess(child);
  const closed = once(child, 'close');
  let [output, calls] = ['', 0];
  child.stderr!.on('data', (text: Buffer) => (output += text));
  child.on('message', (reply: { id: number }) => child.emit(`reply ${reply.id}`, reply));
  return {
    pid: child.pid!,
    output: () => output,
    async run(work) {
      const id = ++calls;
      child.send({ id, work: String(work) });
      const ended = closed.then(() => [{ error: { message: `The process has ended: ${output}` } }]);
      const [{ value, error }] = await Promise.race([once(child, `reply ${id}`), ended]);
      if (error) throw Object.assign(new Error(error.message), error);
      return value;
    },
    kill: () => (child.kill('SIGKILL'), closed),
  };
}
