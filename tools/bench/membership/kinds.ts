/** The measured implementations: how to start a node of each, and how to parse its output. */
import { spawnSync } from 'node:child_process';
import type { Network } from './network.js';
import { profiles, type Profile } from './profiles.js';

/** A change that one node has reported. */
export interface Sighting {
  readonly member: string;
  readonly state: 'alive' | 'gone';
}

export interface Place {
  readonly name: string;
  readonly port: number;
  /** A second port, for implementations that need one. */
  readonly sparePort: number;
  /** The port of the first node. Undefined for that node itself. */
  readonly seed?: number;
  /** 32 bytes in base64. */
  readonly key?: string;
}

export interface Kind {
  readonly name: 'engram' | 'serf';
  readonly profile: string;
  command(place: Place): readonly string[];
  read(line: string): Sighting | undefined;
  /** Whether the node says that it was suspected or declared dead, and has objected. */
  isRefutation(line: string): boolean;
}

/** @param script the node's script, next to a `node_modules` with the build */
export function engramKind(profile: Profile, script: string): Kind {
  return {
    name: 'engram',
    profile,
    command: ({ name, port, seed, key }) => [
      process.execPath,
      script,
      JSON.stringify({ name, port, seed, key, protocol: profiles[profile] }),
    ],
    read: readEngram,
    isRefutation: (line) => line === 'refuted',
  };
}

/** @param serf from `serfCommand` */
export function serfKind(profile: 'lan' | 'local', serf: readonly string[]): Kind {
  return {
    name: 'serf',
    profile,
    command: ({ name, port, sparePort, seed, key }) => [
      ...serf,
      'agent',
      `-node=${name}`,
      `-bind=127.0.0.1:${port}`,
      `-rpc-addr=127.0.0.1:${sparePort}`,
      `-profile=${profile}`,
      ...(seed === undefined ? [] : [`-join=127.0.0.1:${seed}`]),
      ...(key === undefined ? [] : [`-encrypt=${key}`]),
    ],
    read: readSerf,
    isRefutation: (line) => /memberlist: Refuting a (suspect|dead) message/.test(line),
  };
}

const engramStates: Readonly<Record<string, Sighting['state']>> = {
  joined: 'alive',
  restarted: 'alive',
  recovered: 'alive',
  dead: 'gone',
  left: 'gone',
};

export function readEngram(line: string): Sighting | undefined {
  const [, type = '', member] = /^change (\S+) (\S+)$/.exec(line) ?? [];
  const state = engramStates[type];
  return state === undefined || member === undefined ? undefined : { member, state };
}

/** Parses lines of the library below the agent. It logs events at once; the agent delays them for seconds. */
export function readSerf(line: string): Sighting | undefined {
  const [, event, member] = /serf: EventMember(Join|Failed|Leave): (\S+)/.exec(line) ?? [];
  return member === undefined ? undefined : { member, state: event === 'Join' ? 'alive' : 'gone' };
}

/** The command that runs the installed Serf with nothing of the user's environment. Undefined without Serf. */
export function serfCommand(home: string): readonly string[] | undefined {
  const found = spawnSync('which', ['serf'], { encoding: 'utf8' });
  return found.status === 0 ? ['env', '-i', `HOME=${home}`, found.stdout.trim()] : undefined;
}

/** Debian's package reports the version more precisely than the binary. */
export function serfVersion(serf: readonly string[], network: Network): string {
  const packaged = spawnSync('dpkg-query', ['-W', '-f', '${Version}', 'serf'], { encoding: 'utf8' });
  if (packaged.status === 0 && packaged.stdout !== '') return packaged.stdout;
  const [command, ...args] = network.inside([...serf, 'version']);
  return spawnSync(command!, args, { encoding: 'utf8' }).stdout.split('\n')[0]!.trim();
}
