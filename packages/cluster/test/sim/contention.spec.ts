import { test } from 'vitest';
import { contention } from './contention.js';

for (const [title, scenario] of Object.entries(contention)) test(title, () => scenario(1));
