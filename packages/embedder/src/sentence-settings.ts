/** Reads how a model makes vectors from the files that Sentence Transformers saves with it. */
import { bertFileNames, type SentenceModel } from './model-files.js';

/** Why a model cannot be used. Trying again does not help. */
export class UnsupportedModel extends Error {}

/** Resolves with the content of a JSON file of the model, or undefined if it has no such file. */
type ReadJson = <Content>(path: string) => Promise<Partial<Content> | undefined>;

interface Architecture {
  readonly model_type: string;
  readonly hidden_act: string;
  readonly position_embedding_type: string;
  readonly max_position_embeddings: number;
}

interface Prompts {
  readonly prompts: Readonly<Record<string, string>>;
  readonly default_prompt_name: string | null;
}

const poolings: Readonly<Record<string, 'mean' | 'cls'>> = {
  mean: 'mean',
  mean_tokens: 'mean',
  cls: 'cls',
  cls_token: 'cls',
};

/** These families state their prefixes only in their model cards. */
const families: readonly (readonly [name: RegExp, prefixes: SentenceModel['prefixes']])[] = [
  [/[-_/]e5[-_](small|base|large)/i, { text: 'passage: ', question: 'query: ' }],
  [/\/bge-\w+-en/i, { text: '', question: 'Represent this sentence for searching relevant passages: ' }],
  [/\/bge-\w+-zh/i, { text: '', question: '为这个句子生成表示以用于检索相关文章：' }],
];

/** @throws UnsupportedModel if our vectors would differ from those of its authors */
export async function sentenceSettings(name: string, read: ReadJson): Promise<SentenceModel> {
  const config = (await read<Architecture>(bertFileNames.config)) ?? {};
  const {
    model_type: type = 'not stated',
    hidden_act: activation,
    position_embedding_type: positions = 'absolute',
  } = config;
  if (type !== 'bert') throw new UnsupportedModel(`its architecture is ${type}`);
  if (activation !== 'gelu' || positions !== 'absolute')
    throw new UnsupportedModel(`it is a variant of BERT with ${activation} and ${positions} positions`);

  const prefixes = prefixesOf(name, (await read<Prompts>('config_sentence_transformers.json')) ?? {});
  const input = await read<{ max_seq_length: number; do_lower_case: boolean }>('sentence_bert_config.json');
  const tokensMax = input?.max_seq_length ?? config.max_position_embeddings;
  return {
    files: bertFileNames,
    pooling: await poolingOf(read, prefixes !== undefined),
    lowerCases: input?.do_lower_case === true,
    ...(prefixes && { prefixes }),
    ...(tokensMax !== undefined && { tokensMax }),
  };
}

async function poolingOf(read: ReadJson, hasPrefixes: boolean): Promise<'mean' | 'cls'> {
  let pooling: Readonly<Record<string, unknown>> | undefined;
  for (const module of (await read<{ type: string; path: string }[]>('modules.json')) ?? []) {
    const layer = module?.type.split('.').at(-1);
    if (layer === 'Pooling') pooling = await read(`${module?.path}/config.json`);
    else if (layer !== 'Transformer' && layer !== 'Normalize') throw new UnsupportedModel(`it has a ${layer} layer`);
  }
  if (pooling === undefined) throw new UnsupportedModel('it states no pooling, so it is not a sentence model');
  const flags = Object.keys(pooling).filter((key) => key.startsWith('pooling_mode_') && pooling[key] === true);
  const stated = [pooling['pooling_mode'] ?? flags.map((key) => key.slice('pooling_mode_'.length))]
    .flat()
    .join(' and ');
  const mode = poolings[stated];
  if (mode === undefined) throw new UnsupportedModel(`its pooling is ${stated || 'not stated'}`);
  if (hasPrefixes && pooling['include_prompt'] === false)
    throw new UnsupportedModel('its pooling leaves out the prompt');
  return mode;
}

function prefixesOf(
  name: string,
  { prompts, default_prompt_name: usual }: Partial<Prompts>,
): SentenceModel['prefixes'] {
  const prompt = (...keys: string[]): string => [...keys, usual ?? ''].map((key) => prompts?.[key]).find(Boolean) ?? '';
  const [text, question] = [
    prompt('document', 'passage', 'corpus', 'search_document'),
    prompt('query', 'search_query'),
  ];
  return text + question === '' ? families.find(([family]) => family.test(name))?.[1] : { text, question };
}
