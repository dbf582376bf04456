/** Builds the releases that the rolling upgrade and the longer process tests run, before those start side by side. */
import { buildRelease } from './build-release.js';
import { lastRelease, refusedBySwimAndLog, refusedRelease } from './releases.js';

try {
  for (const commit of [lastRelease, refusedRelease, refusedBySwimAndLog]) buildRelease(commit);
} catch (error) {
  console.error((error as Error).message);
  process.exitCode = 1;
}
