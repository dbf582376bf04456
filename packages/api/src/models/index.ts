export { withVectors } from './embedded-operations.js';
export { modelOptions, modelPackage, openModels, otherVectors, type Models } from './models.js';
