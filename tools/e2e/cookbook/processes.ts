import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { ClusterProcesses, type ClusterNodeProcess } from '../harness/cluster-processes.js';
import { freePorts } from '../harness/free-ports.js';
import type { Program } from '../harness/server-process.js';
import type { CookbookNodes } from './nodes.js';
import type { Script } from './script.js';
import { shellLine } from './shell-lines.js';

/** Three processes, started as by hand, each with its own ports, data and log. */
export async function processes(script: Script, from: Program): Promise<CookbookNodes> {
  const directory = mkdtempSync(join(tmpdir(), 'engram-cookbook-'));
  const cluster = new ClusterProcesses(directory);
  const free = await freePorts(9);
  const all = [0, 1, 2].map((at) => ({
    name: `node-${at + 1}`,
    url: `http://127.0.0.1:${free[at]}`,
    ports: { http: free[at]!, grpc: free[3 + at]! },
    swimPort: free[6 + at]!,
  }));
  const environment = {
    ENGRAM_CLUSTER_NAME: 'cookbook',
    ENGRAM_CLUSTER_SWIM_PRESET: 'fast',
    ENGRAM_CLUSTER_BOOTSTRAP_EXPECT: `${all.length}`,
    ENGRAM_CLUSTER_DISCOVERY_STATIC_SEEDS: all.map(({ swimPort }) => `127.0.0.1:${swimPort}`).join(','),
  };
  const logOf = (name: string): string => join(directory, `${name}.log`);
  const running = new Map<string, ClusterNodeProcess>();
  const start = async ({ name, ports, swimPort }: (typeof all)[number]): Promise<void> => {
    const started = await cluster.start({ name, ports, swimPort, from, environment, logFile: logOf(name) });
    running.set(name, started);
    script.typed(`${shellLine(['engram', ...started.arguments])} >>${logOf(name)} 2>&1 &`);
  };
  const stop = (name: string): Promise<number | null> => {
    const node = running.get(name)!;
    running.delete(name);
    script.typed(`kill ${node.pid}   # ${name}`);
    return node.kill('SIGTERM');
  };
  const last = all.at(-1)!;
  return {
    all,
    async startAll() {
      for (const [name, value] of Object.entries(environment)) script.typed(`export ${name}=${value}`);
      await Promise.all(all.map(start));
    },
    stopLast: () => stop(last.name),
    startLast: () => start(last),
    async stopAll() {
      const codes = new Map<string, number | null>();
      for (const { name } of all) if (running.has(name)) codes.set(name, await stop(name));
      return codes;
    },
    log: ({ name }) => Promise.resolve({ line: `cat ${logOf(name)}`, text: readFileSync(logOf(name), 'utf8') }),
    async end({ keep }) {
      await cluster.close();
      if (keep) return directory;
      rmSync(directory, { recursive: true, force: true });
      return undefined;
    },
  };
}
