/** The outbox in the README of replication, as three processes under faults. Only its addresses are replaced. Needs the build. */
import { spawn, type ChildProcess } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { closeSync, mkdtempSync, openSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { request } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, onTestFinished, test } from 'vitest';
import { endWithThisProcess } from '../harness/end-with-this-process.js';
import { freePorts } from '../harness/free-ports.js';
import { Gate } from '../harness/gate.js';
import { root } from '../releases/releases.js';
import { examplesIn, readmeOf } from './readme.js';

const names = ['a', 'b', 'c'];

/** A process of the outbox. All pods append their output to one file, which so has the mails in their true order. */
class Pod {
  process!: ChildProcess;
  /** Its ways to the other pods, by their names. */
  readonly gates = new Map<string, Gate>();
  acknowledged = 0;

  constructor(
    readonly name: string,
    readonly directory: string,
    readonly logPort: number,
    readonly httpPort: number,
  ) {}

  async install(pods: readonly Pod[]): Promise<void> {
    let { code } = examplesIn(readmeOf('packages/replication', 'Between machines'))[0]!;
    for (const [at, pod] of pods.entries()) {
      const address = `127.0.0.1:${pod.logPort}`;
      if (pod !== this) this.gates.set(pod.name, await Gate.to([address]));
      code = code.replace(`10.0.0.${at + 1}:7950`, this.gates.get(pod.name)?.addresses[0] ?? address);
    }
    writeFileSync(join(this.directory, `${this.name}.mjs`), code.replace('listen(8080', `listen(${this.httpPort}`));
  }

  start(key: string): void {
    const output = openSync(join(this.directory, 'output'), 'a');
    this.process = spawn(process.execPath, [`${this.name}.mjs`, this.name, '127.0.0.1'], {
      cwd: this.directory,
      env: { CLUSTER_KEY: key },
      stdio: ['ignore', output, 'inherit'],
    });
    closeSync(output);
    endWithThisProcess(this.process);
  }

  /** Resolves to the exit code. */
  async end(signal: NodeJS.Signals): Promise<number | null> {
    if (this.process.kill(signal)) await once(this.process, 'exit');
    return this.process.exitCode;
  }

  async order(order: string): Promise<{ status: number; body: string }> {
    const sent = request({ host: '127.0.0.1', port: this.httpPort, method: 'POST', agent: false }).end(order);
    const [response] = await once(
      sent.on('error', () => undefined),
      'response',
    );
    return { status: response.statusCode, body: await text(response) };
  }
}

async function startOutbox() {
  const directory = mkdtempSync(join(tmpdir(), 'engram-outbox-'));
  symlinkSync(join(root, 'node_modules'), join(directory, 'node_modules'), 'junction');
  const ports = await freePorts(6);
  const pods = names.map((name, at) => new Pod(name, directory, ports[at]!, ports[3 + at]!));
  const key = randomBytes(32).toString('base64');
  const acknowledged: string[] = [];
  const refusals: string[] = [];
  const mails = (): string[] => readFileSync(join(directory, 'output'), 'utf8').match(/^mail .*$/gm) ?? [];
  let isOrdering = true;
  async function keepOrdering(pod: Pod): Promise<void> {
    for (let number = 1; isOrdering; number++) {
      const order = `order ${pod.name}${number}`;
      const response = await pod.order(order).catch(() => undefined);
      if (response?.status === 200) {
        acknowledged.push(`mail ${response.body.trim()}: ${order}`);
        pod.acknowledged++;
      } else if (response) refusals.push(response.body);
      // The mailer gets a backlog, so that faults find it at work, but not one that a busy machine takes minutes for.
      do await sleep(40);
      while (isOrdering && acknowledged.length > mails().length + 20);
    }
  }
  for (const pod of pods) await pod.install(pods);
  for (const pod of pods) pod.start(key);
  const clients = pods.map(keepOrdering);
  onTestFinished(async () => {
    isOrdering = false;
    await Promise.all(pods.map((pod) => pod.end('SIGKILL')));
    for (const gate of pods.flatMap(({ gates }) => [...gates.values()])) gate.close();
    rmSync(directory, { recursive: true, force: true, maxRetries: 5 });
  });
  async function allMailed(): Promise<void> {
    const due = [...acknowledged];
    await expect.poll(() => missingIn(mails(), due)).toEqual([]);
  }
  return {
    pods,
    refusals,
    mails,
    start: (pod: Pod) => pod.start(key),
    replaceDisk: (pod: Pod) => rmSync(join(directory, 'data', pod.name), { recursive: true }),
    gatesOf: (pod: Pod) => [...pod.gates.values(), ...pods.flatMap(({ gates }) => gates.get(pod.name) ?? [])],
    /** Waits until each of these pods has acknowledged further orders, and those are mailed. */
    async worksAt(some: readonly Pod[]): Promise<void> {
      const goals = some.map((pod) => pod.acknowledged + 3);
      await expect
        .poll(() => some.filter((pod, at) => pod.acknowledged < goals[at]!).map(({ name }) => name))
        .toEqual([]);
      await allMailed();
    },
    async finish(): Promise<void> {
      isOrdering = false;
      await Promise.all(clients);
      await allMailed();
    },
  };
}

function missingIn(mails: readonly string[], due: readonly string[]): string[] {
  const sent = new Set(mails);
  return due.filter((mail) => !sent.has(mail));
}

test('the outbox mails each acknowledged order in order, and repeats at most one for each fault', async ({ skip }) => {
  skip(process.platform === 'win32', 'Windows has no signals');
  const outbox = await startOutbox();
  const { pods } = outbox;
  const [a, b, c] = pods as [Pod, Pod, Pod];
  const without = (pod: Pod): Pod[] => pods.filter((other) => other !== pod);
  let faults = 0;
  await outbox.worksAt(pods);

  // The first primary is `a`.
  faults++;
  for (const gate of outbox.gatesOf(a)) gate.cut();
  await outbox.worksAt(without(a));
  for (const gate of outbox.gatesOf(a)) gate.open();
  await outbox.worksAt(pods);

  faults++;
  b.process.kill('SIGSTOP');
  await outbox.worksAt(without(b));
  b.process.kill('SIGCONT');
  await outbox.worksAt(pods);

  // So both the primary and the mailer are killed, whichever pods they are.
  for (const pod of [c, a, b]) {
    faults++;
    await pod.end('SIGKILL');
    await outbox.worksAt(without(pod));
    if (pod === a) outbox.replaceDisk(pod);
    outbox.start(pod);
    await outbox.worksAt(pods);
  }

  outbox.refusals.length = 0;
  for (const pod of pods) {
    expect(await pod.end('SIGTERM')).toBe(0);
    outbox.start(pod);
    await outbox.worksAt(pods);
  }
  await outbox.finish();

  const distinct = [...new Set(outbox.mails())];
  const positions = distinct.map((mail) => Number(/\d+/.exec(mail)![0]));
  const orders = distinct.map((mail) => mail.split(': ')[1]);
  expect(outbox.refusals, 'appends that the rollout has failed').toEqual([]);
  expect(positions).toEqual([...new Set(positions)].sort((one, other) => one - other));
  expect(orders, 'orders at two positions').toEqual([...new Set(orders)]);
  expect(outbox.mails().length - distinct.length, 'repeats').toBeLessThanOrEqual(faults);
});
