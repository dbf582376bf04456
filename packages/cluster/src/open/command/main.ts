#!/usr/bin/env node
import { runCommand } from './run-command.js';
import { tuneV8ForNode } from './v8-settings.js';

// A reader such as `head` has seen enough.
process.stdout.on('error', (error: NodeJS.ErrnoException) => {
  if (error.code !== 'EPIPE') console.error(`engram-cluster: ${error.message}`);
  process.exit(error.code === 'EPIPE' ? 0 : 1);
});
void runCommand(process.argv.slice(2), process, tuneV8ForNode).then((code) => (process.exitCode = code));
