#!/usr/bin/env node
// The command line as installed. It runs the build; from a clone, `npm run build` makes it.
import { existsSync } from 'node:fs';
import module from 'node:module';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

// A fifth of the time that a node takes to start is spent compiling. From Node 22 on the result is kept.
// Not in the shared directory for temporary files, where another user could put code.
const { NODE_COMPILE_CACHE: named, XDG_CACHE_HOME, LOCALAPPDATA, HOME } = process.env;
const caches = XDG_CACHE_HOME || LOCALAPPDATA || (HOME && join(HOME, '.cache'));
if (!named && caches) module.enableCompileCache?.(join(caches, 'engram'));
const built = new URL('../dist/main.js', import.meta.url);
if (existsSync(fileURLToPath(built))) {
  await import(built.href);
} else {
  console.error('engram is not built yet. Run `npm run build` at the root of the clone, then try again.');
  process.exitCode = 1;
}
