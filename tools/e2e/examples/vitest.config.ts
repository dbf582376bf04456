export { default } from '../process/vitest.config.js';
