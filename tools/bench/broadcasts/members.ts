/** Members of either system, each in a process of its own, inside the network namespace of this process. */
import { execFileSync, spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { readEngram, readSerf, serfKind, type Kind } from '../membership/kinds.js';
import { Load } from './load.js';
import { SerfClient } from './serf-client.js';

export interface Member {
  /** The members that it sees alive, and how many failures it has reported. */
  readonly view: { readonly alive: Set<string>; deaths: number };
  /** One call at a time. */
  call<M extends keyof Load>(method: M, ...argument: Parameters<Load[M]>): Promise<Awaited<ReturnType<Load[M]>>>;
}

const portOf = (index: number): number => 20_000 + index;
const rpcPortOf = (index: number): number => 21_000 + index;
/** All members share one address, so the firewall tells their sockets apart by the group of the process. */
const groupOf = (index: number): number => 60_000 + index;

export async function startSwimMember(index: number, seed?: number): Promise<Member> {
  const numbers = [index, portOf(index), ...(seed === undefined ? [] : [portOf(seed)])].map(String);
  const script = join(import.meta.dirname, 'swim-member.ts');
  const { child, view } = start(index, [process.execPath, ...process.execArgv, script, ...numbers], readEngram);
  await once(child, 'message');
  return {
    view,
    async call(method, ...argument): Promise<never> {
      child.send([method, ...argument]);
      const [[result]] = (await once(child, 'message')) as [[never]];
      return result;
    },
  };
}

export async function startSerfMember(serf: readonly string[], index: number, seed?: number): Promise<Member> {
  const place = { name: `n${index}`, port: portOf(index), sparePort: rpcPortOf(index) };
  const command = serfKind('lan', serf).command({ ...place, ...(seed !== undefined && { seed: portOf(seed) }) });
  const { view } = start(index, command, readSerf);
  const load: Load = new Load(index, (text) => client.broadcast(text));
  const client = await SerfClient.open(place.sparePort, (text) => load.receive(text));
  return { view, call: (method, ...argument) => Promise.resolve(load[method](argument[0] as never) as never) };
}

/** Drops the packets of a member, and those for its port, until the result is called. No sender gets an error. */
export function cutOff(index: number): () => void {
  const input = `table inet cut {
    chain out { type filter hook output priority 0; tcp sport ${rpcPortOf(index)} accept; meta skgid ${groupOf(index)} meta mark set 1; }
    chain in { type filter hook input priority 0; meta mark 1 drop; meta l4proto { tcp, udp } th dport ${portOf(index)} drop; }
  }`;
  execFileSync('nft', [input]);
  return () => void execFileSync('nft', ['delete table inet cut']);
}

function start(
  index: number,
  command: readonly string[],
  read: Kind['read'],
): { child: ChildProcess; view: Member['view'] } {
  const child = spawn('setpriv', [`--regid=${groupOf(index)}`, '--keep-groups', '--pdeathsig=KILL', ...command], {
    stdio: ['ignore', 'pipe', 'inherit', 'ipc'],
    serialization: 'advanced',
  });
  child.once('exit', (code) => {
    throw new Error(`n${index} ended with ${code}`);
  });
  const view = { alive: new Set([`n${index}`]), deaths: 0 };
  createInterface(child.stdout!).on('line', (line) => {
    const sighting = read(line);
    if (sighting?.state === 'alive') view.alive.add(sighting.member);
    else if (sighting && view.alive.delete(sighting.member)) view.deaths++;
  });
  return { child, view };
}
