import { gql, GraphQLClient } from "graphql-request";

export async function readme() {
  const client = new GraphQLClient(`${process.env.SERVER_URL}/api/graphql`, {
    headers: { authorization: "Bearer test-token" },
  });
  const query = gql`
    query Order($id: ID!) {
      order(id: $id) {
        status
      }
    }
  `;
  return client.request(query, { id: "7" });
}
