import { readFileSync } from 'node:fs';
import { resolve } from 'node:path';

const dockerfile = resolve(import.meta.dirname, '../../../deployments/docker/Dockerfile');

/** The settings that the container image brings along. */
export function imageEnvironment(): Readonly<Record<string, string>> {
  const instructions = readFileSync(dockerfile, 'utf8').replaceAll(/^#.*$/gm, '');
  return Object.fromEntries(
    [...instructions.matchAll(/\b(ENGRAM_[A-Z_]+)=(\S+)/g)].map(([, key, value]) => [key!, value!]),
  );
}
