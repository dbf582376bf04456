/** Generates src/gen from proto/. Files of contracts that no longer exist go away with the old folder. */
import { rmSync } from 'node:fs';
import { generateInto } from './generate-into.mjs';

rmSync('src/gen', { recursive: true, force: true });
generateInto('.');
