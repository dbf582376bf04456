/** How long a command takes depends mostly on the packages that it loads. */
import { spawnSync } from 'node:child_process';
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { fromSource } from './source-program.js';

const main = join(import.meta.dirname, '../src/main.ts');

/** Packages that only a node needs, or a single command. Most take longer to load than everything that the commands need. */
const heavy = [
  '@grpc/grpc-js',
  'csv-parse',
  '@streamparser/json',
  'fastify',
  'jsonc-parser',
  'lmdb',
  'markdown-it',
  'pino',
  'prom-client',
  'smol-toml',
  'undici',
  'yaml',
  'zod',
];

test.each([['--version'], ['store', 'A grey cat'], ['spaces'], ['conflicts']])(
  '`engram %s` loads no package that only a node needs',
  (...argv) => {
    const loaded = packagesLoadedBy(argv);
    expect(loaded).toContain('commander');
    expect(heavy.filter((name) => loaded.includes(name))).toEqual([]);
  },
);

/** Runs `engram` with the coverage report of Node, which names every file that was loaded. */
function packagesLoadedBy(argv: readonly string[]): string[] {
  const reports = mkdtempSync(join(tmpdir(), 'engram-loaded-'));
  try {
    spawnSync(process.execPath, [...fromSource, main, ...argv], {
      env: { ...process.env, NODE_V8_COVERAGE: reports, ENGRAM_URL: 'http://127.0.0.1:1' },
    });
    const files = readdirSync(reports).flatMap((name) => {
      const { result } = JSON.parse(readFileSync(join(reports, name), 'utf8')) as { result: { url: string }[] };
      return result.map(({ url }) => url);
    });
    return files.flatMap((url) => /.*\/node_modules\/((?:@[^/]+\/)?[^/]+)/.exec(url)?.[1] ?? []);
  } finally {
    rmSync(reports, { recursive: true });
  }
}
