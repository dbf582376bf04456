/**
 * The page at `/`. A node that runs from its sources bundles it when somebody first opens it. The build replaces this module
 * with what it exports (`tsup.config.ts`), so that an installed server needs no bundler.
 */
import { bundlePage } from './bundle.js';

export const page = await bundlePage();
