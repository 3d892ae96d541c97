// Builds a realm with gocloak, signs its user in, and prints the claims of the verified access token.
//
// Arguments: the server's URL, the realm's name, the client's secret and redirect URI, and the user's password.
package main

import (
	"context"
	"encoding/json"
	"log"
	"os"

	"github.com/Nerzal/gocloak/v13"
)

func check(err error) {
	if err != nil {
		log.Panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func expect(holds bool, what string) {
	if !holds {
		log.Panic("expected: ", what)
	}
}

func main() {
	url, realm, secret, callback, password := os.Args[1], os.Args[2], os.Args[3], os.Args[4], os.Args[5]
	ctx, api := context.Background(), gocloak.NewClient(url)
	text, yes := gocloak.StringP, new(true)
	admin := must(api.LoginAdmin(ctx, "admin", "admin", "master")).AccessToken
	expect(must(api.GetServerInfo(ctx, admin)).SystemInfo.Version != nil, "a server version")

	must(api.CreateRealm(ctx, admin, gocloak.RealmRepresentation{Realm: &realm, Enabled: yes}))
	settings := must(api.GetRealm(ctx, admin, realm))
	settings.AccessTokenLifespan = new(120)
	check(api.UpdateRealm(ctx, admin, *settings))

	shop := must(api.CreateClient(ctx, admin, realm, gocloak.Client{
		ClientID: text("shop"), Secret: &secret, RedirectURIs: &[]string{callback}, DirectAccessGrantsEnabled: yes,
	}))
	must(api.CreateClientProtocolMapper(ctx, admin, realm, shop, gocloak.ProtocolMapperRepresentation{
		Name: text("groups"), Protocol: text("openid-connect"), ProtocolMapper: text("oidc-group-membership-mapper"),
		Config: &map[string]string{"claim.name": "groups", "full.path": "true", "access.token.claim": "true"},
	}))
	client := must(api.GetClient(ctx, admin, realm, shop))
	client.Name = text("Shop")
	check(api.UpdateClient(ctx, admin, realm, *client))

	must(api.CreateRealmRole(ctx, admin, realm, gocloak.Role{Name: text("buyer")}))
	must(api.CreateClientRole(ctx, admin, realm, shop, gocloak.Role{Name: text("refund")}))
	buyer := must(api.GetRealmRole(ctx, admin, realm, "buyer"))
	refund := must(api.GetClientRole(ctx, admin, realm, shop, "refund"))
	staff := must(api.CreateGroup(ctx, admin, realm, gocloak.Group{Name: text("staff")}))
	check(api.AddClientRolesToGroup(ctx, admin, realm, shop, staff, []gocloak.Role{*refund}))

	alice := must(api.CreateUser(ctx, admin, realm, gocloak.User{Username: text("alice"), Enabled: yes}))
	user := must(api.GetUserByID(ctx, admin, realm, alice))
	user.Email, user.FirstName, user.LastName = text("alice@example.com"), text("Alice"), text("Example")
	check(api.UpdateUser(ctx, admin, realm, *user))
	check(api.SetPassword(ctx, admin, alice, realm, password, false))
	check(api.AddRealmRoleToUser(ctx, admin, realm, alice, []gocloak.Role{*buyer}))
	check(api.AddUserToGroup(ctx, admin, realm, alice, staff))
	found := must(api.GetUsers(ctx, admin, realm, gocloak.GetUsersParams{Search: text("ali")}))
	expect(len(found) == 1 && *found[0].ID == alice, "the search finds the user")

	tokens := must(api.Login(ctx, "shop", secret, realm, "alice", password))
	expect(tokens.ExpiresIn == 120, "the realm's token lifespan")
	tokens = must(api.RefreshToken(ctx, tokens.RefreshToken, "shop", secret, realm))
	expect(*must(api.GetUserInfo(ctx, tokens.AccessToken, realm)).Sub == alice, "the user's subject")
	_, claims, err := api.DecodeAccessToken(ctx, tokens.AccessToken, realm)
	check(err)
	expect(len(must(api.GetUserSessions(ctx, admin, realm, alice))) == 1, "one session")
	check(api.Logout(ctx, "shop", secret, realm, tokens.RefreshToken))
	expect(len(must(api.GetUserSessions(ctx, admin, realm, alice))) == 0, "no session after the logout")
	check(json.NewEncoder(os.Stdout).Encode(claims))
}
