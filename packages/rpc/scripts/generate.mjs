/** Generates src/gen from proto/. Files of contracts that no longer exist go away with the old folder. */
import { rmSync } from 'node:fs';
import { generated, generateInto } from './generate-into.mjs';

for (const folder of generated) rmSync(`../${folder}`, { recursive: true, force: true });
generateInto('..');
