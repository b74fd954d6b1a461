// Bun's own test runner must not take the suites, so their file has another suffix.
// biome-ignore lint/style/noDefaultExport: Vitest reads its settings from the default export
export default { test: { include: ["suites.vitest.ts"], testTimeout: 180_000, hookTimeout: 180_000 } };
