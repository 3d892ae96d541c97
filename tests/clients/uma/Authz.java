import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.Supplier;
import org.keycloak.authorization.client.AuthorizationDeniedException;
import org.keycloak.authorization.client.AuthzClient;
import org.keycloak.authorization.client.Configuration;
import org.keycloak.authorization.client.resource.ProtectionResource;
import org.keycloak.representations.idm.authorization.AuthorizationRequest;
import org.keycloak.representations.idm.authorization.AuthorizationResponse;
import org.keycloak.representations.idm.authorization.Permission;
import org.keycloak.representations.idm.authorization.PermissionRequest;
import org.keycloak.representations.idm.authorization.PermissionTicketRepresentation;
import org.keycloak.representations.idm.authorization.ResourceRepresentation;
import org.keycloak.representations.idm.authorization.UmaPermissionRepresentation;
import org.keycloak.util.JsonSerialization;

/** A resource server with Keycloak's Java client. The arguments are the server's URL and a realm of realm.json. */
public class Authz {
    static AuthzClient client;

    public static void main(String[] arguments) throws Exception {
        Map<String, Object> credentials = Map.of("secret", "secret");
        client = AuthzClient.create(new Configuration(arguments[0], arguments[1], "api", credentials, null));
        Map<String, Object> found = new LinkedHashMap<>();
        String alice = client.obtainAccessToken("alice", "walks").getToken();
        String bob = client.obtainAccessToken("bob", "walks").getToken();
        ProtectionResource protection = client.protection();

        found.put("everything", granted(() -> client.authorization(alice).authorize()));
        found.put("nothing", granted(() -> client.authorization(bob).authorize()));
        AuthorizationRequest view = new AuthorizationRequest();
        view.addPermission("report", "view");
        AuthorizationRequest upgrade = new AuthorizationRequest();
        upgrade.addPermission("status");
        upgrade.setRpt(client.authorization(alice).authorize(view).getToken());
        AuthorizationResponse upgraded = client.authorization(alice).authorize(upgrade);
        found.put("upgraded", List.of(upgraded.isUpgraded(), granted(() -> upgraded)));

        PermissionRequest ledger = new PermissionRequest("ledger");
        ledger.setClaim("company", "acme");
        found.put("pushed", withTicket(bob, ledger));

        // Bob asks for Alice's album. His request is granted, and she shares another scope by a policy.
        String id = protection.resource().findByName("album", "alice").getId();
        found.put("asked", withTicket(bob, new PermissionRequest(id, "view")));
        PermissionTicketRepresentation pending = protection.permission().findByResource(id).get(0);
        pending.setGranted(true);
        protection.permission().update(pending);
        found.put("approved", withTicket(bob, new PermissionRequest(id, "view")));
        UmaPermissionRepresentation policy = new UmaPermissionRepresentation();
        policy.setName("bob edits");
        policy.addScope("edit");
        policy.addUser("bob");
        client.protection(alice).policy(id).create(policy);
        found.put("shared", withTicket(bob, new PermissionRequest(id, "edit")));

        String note = protection.resource().create(new ResourceRepresentation("note", "view")).getId();
        found.put("created", protection.resource().findById(note).getName());
        protection.resource().delete(note);
        found.put("deleted", !List.of(protection.resource().findAll()).contains(note));
        System.out.println(JsonSerialization.writeValueAsString(found));
    }

    static Collection<String> withTicket(String token, PermissionRequest request) {
        String ticket = client.protection().permission().create(request).getTicket();
        return granted(() -> client.authorization(token).authorize(new AuthorizationRequest(ticket)));
    }

    /** Returns the permissions of an RPT as introspection reports them; none if the request is denied. */
    static Collection<String> granted(Supplier<AuthorizationResponse> request) {
        Set<String> names = new TreeSet<>();
        try {
            String rpt = request.get().getToken();
            for (Permission one : client.protection().introspectRequestingPartyToken(rpt).getPermissions()) {
                names.add(one.getResourceName() + "#" + String.join(",", new TreeSet<>(one.getScopes())));
            }
        } catch (AuthorizationDeniedException denied) {
            return Set.of();
        }
        return names;
    }
}
