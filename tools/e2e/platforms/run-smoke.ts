/** `node run-smoke.cjs ENGRAM_SCRIPT SCRATCH`: the smoke test under the Node that is to be tested. */
import { smokeTest } from './smoke.js';

const [script, scratch] = process.argv.slice(2) as [string, string];
console.log(`Node ${process.version} on ${process.platform} ${process.arch}`);
smokeTest({ program: [script], scratch, passed: (step) => console.log(`ok    ${step}`) }).catch((error: unknown) => {
  console.error('FAIL ', error);
  process.exitCode = 1;
});
