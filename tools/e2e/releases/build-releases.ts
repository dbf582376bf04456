/** Builds the releases that the rolling upgrade and the longer process tests run, before those start side by side. */
import { buildRelease } from './build-release.js';

try {
  for (const commit of ['38f1757c', '915489ee', 'a24d4638', '48a8a5d9', '426f7972', 'c714e0d3', '78e55136'])
    buildRelease(commit);
} catch (error) {
  console.error((error as Error).message);
  process.exitCode = 1;
}
