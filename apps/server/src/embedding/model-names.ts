/** What a local model is used for. Each is also a key of `memory`, and an option of commands. */
export const modelRoles = ['embedder', 'reranker'] as const;
export type ModelRole = (typeof modelRoles)[number];

/** For each role, a known model or a folder. */
export type ModelNames = { readonly [Role in ModelRole]?: string | undefined };

/** The models that `@engram/embedder` fetches by their names. That package may not be installed. */
export const knownModels: Readonly<Record<ModelRole, readonly string[]>> = {
  embedder: ['minilm', 'e5'],
  reranker: ['ms-marco', 'mxbai'],
};

/** Agents name it to do without a model that was named before. */
export const noModel = 'none';
