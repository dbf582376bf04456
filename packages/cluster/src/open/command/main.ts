#!/usr/bin/env node
import { ignoreErrorsOfStderr, processLogOutput, ResultOutput } from '@engram/kernel/internal/node';
import { isNodeJs } from '../../node/runtime.js';
import { runCommand } from './run-command.js';
import { tuneV8ForNode } from './v8-settings.js';

if (isNodeJs() && Number.parseInt(process.versions.node, 10) < 26) {
  console.error(
    `engram-cluster needs Node.js 26 or newer; ${process.execPath} is ${process.versions.node}. Install it from https://nodejs.org.`,
  );
  process.exit(1);
}

ignoreErrorsOfStderr();
void run();

async function run(): Promise<void> {
  const stdout = new ResultOutput(process.stdout);
  const surroundings = { env: process.env, stdout, stderr: processLogOutput() };
  process.exitCode = await runCommand(process.argv.slice(2), surroundings, tuneV8ForNode);
  await stdout.flushed();
  if (stdout.failure === undefined) return;
  surroundings.stderr.write(`engram-cluster: standard output is incomplete: ${stdout.failure.message}\n`);
  process.exitCode = 1;
}
