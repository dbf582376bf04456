import { expect, test } from 'vitest';
import { leanChunks } from './lean-chunks.mjs';

const lean = (code: string): string => leanChunks.renderChunk(code, { path: 'chunk.js' }).code;

test('comments and unused chunks go, and all code keeps its line and column', () => {
  const code = 'import "../chunk-A.js";\nclass A {\n  /** ─▶ 😀\n   */\n  a;\n  // b\n  b;\n}\n';
  expect(lean(code)).toBe('\nclass A {\n\n\n  a;\n\n  b;\n}\n');
});

test.each([
  '/*! A license. */\n',
  '// src/file.ts\n',
  'import "polyfill";\nimport { a } from "./chunk-A.js";\n',
  'import(\n  /* webpackIgnore: true */\n  /* @vite-ignore */\n  name\n);\n',
  'const a = /* @__PURE__ */ new Map();\n',
  'const text = `\n  /** no comment */\n`;\n',
])('%j stays', (code) => {
  expect(lean(code)).toBe(code);
});
