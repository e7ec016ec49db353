// With `async: true`, EJS creates an async function at run time.
import ejs from "ejs";

export function rendersAsyncTemplate() {
  const findName = async () => "Tom & Jerry";
  const rendered = ejs.render("<p>Hello, <%= await findName() %></p>", { findName }, { async: true });

  // If the runtime never resumes that function, the timeout keeps the case from hanging.
  return new Promise((resolve, reject) => {
    const timer = setTimeout(reject, 2000, new Error("the template didn't finish"));
    rendered.then(resolve, reject).finally(() => clearTimeout(timer));
  });
}
