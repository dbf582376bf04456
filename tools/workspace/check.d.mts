import type { ExecFileOptions } from 'node:child_process';

export function expect(what: string, holds: boolean, evidence: unknown): void;
export function run(
  command: string,
  args: readonly string[],
  options?: ExecFileOptions,
): Promise<{ status: number | string; stdout: string; stderr: string }>;
export function forbidRegistry(): Promise<{ url: string; npmrc: string; asked: string[]; close(): void }>;
