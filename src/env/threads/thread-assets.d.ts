/** Code that is imported as text (`with { type: "text" }`), so that it is part of every bundle. */
// biome-ignore-all lint/style/noDefaultExport: the bundler's form
declare module "*.thread.js" {
  const text: string;
  export default text;
}

declare module "*.min.js" {
  const text: string;
  export default text;
}

declare module "*.min.css" {
  const text: string;
  export default text;
}
