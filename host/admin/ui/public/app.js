/* Written by `npm run build`. licenses.txt has the licenses of the libraries. */
var $e,Oi,mf,xn,Ur,Tl,Ri,Sl,Ii,Wr,zr,Hi,qo=Symbol.for("pv"),Cl={},El=[],hf=/^m(i|n|o|s|text|space)$/,Fi=Array.isArray,Gr=El.slice,zn=Object.assign;function Un(e){e&&e.parentNode&&e.remove()}function Bi(e,t,n){var o,l,r,s={},a=arguments.length;for(r in t)r=="key"?o=t[r]:r=="ref"&&typeof e!="function"?l=t[r]:s[r]=t[r];return a>2&&(s.children=a>3?Gr.call(arguments,2):n),Go(e,s,o,l,null)}function Go(e,t,n,o,l){var r={type:e,props:t,key:n,ref:o,__k:null,__:null,__b:0,__e:null,__c:null,constructor:qo,__v:l||++Oi,__i:-1,__u:0};return!l&&$e.vnode&&$e.vnode(r),r}function Ml(e){return e.children}function xl(e,t){this.props=e,this.context=t,this.__g=0}function jn(e,t){if(t!=null){for(var n;t<e.__k.length;t++)if((n=e.__k[t])&&n.__e)return n.__e;if(typeof e.type!="function"||e.props.__P)return null}return e.__&&jn(e.__,e.__i+1)}function jr(e){(8&e.__g||(e.__g|=8,xn.push(e),Tl++))&&Ur==$e.debounceRendering||((Ur=$e.debounceRendering)||queueMicrotask)(Vi)}function Vi(){try{for(var e,t,n,o,l,r,s,a=1;xn.length;)if($e.__k&&$e.__k(),xn.length>a&&xn.sort(Ri),e=xn.shift(),a=xn.length,e&&8&e.__g&&(l=e.__P)&&(o=(t=e.__v).__e,r=[],s=[],(n=zn({constructor:qo},t)).__v=t.__v+1,$e.vnode&&$e.vnode(n),qr(l,n,t,e.__n,l.namespaceURI,32&t.__u?[o]:null,r,o||jn(t),32&t.__u,s),n.__v=t.__v,n.__.__k[n.__i]=n,Wi(r,n,s),t.__=t.__e=null,n.__e!=o))for(;(n=n.__)&&n.__c&&!n.props.__P;)n.__e=null,n.__k.some(function(f){return f&&(n.__e=f.__e)})}finally{(Tl=xn.length)&&(Ur||queueMicrotask)(Vi)}}function Ui(e,t,n,o,l,r,s,a,f,d,$){var h,_,g,b,C,T,L,y=o.__k||El;for(Fi(t)||(t=[t]),f=$f(n,t,y,f,T=t.length),h=0;h<T;h++)(g=n.__k[h])!=null&&(_=~g.__i&&y[g.__i]||Cl,g.__i=h,L=qr(e,g,_,l,r,s,a,f,d,$),b=g.__e,(_.ref!=g.ref||8&_.__u)&&(_.ref&&Yr(_.ref,null,g,_),g.ref&&$.push(g.ref,g.__c||b,g)),C=C||b,!(4&g.__u)||g.__v&&f&&f==_.__e&&typeof g.type=="function"?typeof g.type=="function"&&L!==void 0?f=L:b&&(f=b.nextSibling):f=zi(g,f,e,!_.__v),_.__&&(_.__=_.__e=null),g.__u&=-21);return n.__e=C,f}function $f(e,t,n,o,l){var r,s,a,f,d,$,h,_,g,b=n.length,C=b,T=0,L=0,y=e.__k=Array(l);for(r=0;r<l;r++)(s=t[r])!=null&&typeof s!="boolean"&&typeof s!="function"?(typeof s!="object"||s.constructor===String?s=y[r]=Go(null,s):Fi(s)?s=y[r]=Go(Ml,{children:s}):s.constructor===qo&&s.__b?s=y[r]=Go(s.type,s.props,s.key,s.ref,s.__v):y[r]=s,f=r+T,s.__=e,s.__b=e.__b+1,a=null,~(d=s.__i=gf(s,n,f,C))&&(C--,(a=n[d])&&(a.__u|=2)),a&&a.__v?(s.__u|=16,d==f-1?T--:d==f+1?T++:d!=f&&(d>f?T--:T++,L=1)):(~d||(l>b?T--:l<b&&T++),typeof s.type!="function"&&(s.__u|=4))):y[r]=null;if(L){for($=[],h=[],r=0;r<l;r++)if((s=y[r])&&16&s.__u){for(T=0,_=$.length;T<_;)$[g=T+_>>1]<s.__i?T=g+1:_=g;$[T]=s.__i,h[r]=T+1}for(T=$.length;r--;)h[r]&&(h[r]==T?T--:y[r].__u|=4)}if(C)for(r=0;r<b;r++)!(a=n[r])||2&a.__u||(a.__e==o&&(o=jn(a)),Kr(a,a));return o}function zi(e,t,n,o){var l,r,s,a,f;if(typeof e.type=="function"){if(e.props.__P)return t;if(l=e.__k)for(r=0;r<l.length;r++)(s=l[r])&&(s.__=e,t=zi(s,t,n,!1));return t}for(t&&!t.parentNode&&(t=jn(e))&&!t.parentNode&&(t=null),a=e.__e,f=t;f&&f.nodeType==8;)f=f.nextSibling;for(a!=f&&(!o&&n.moveBefore&&a.parentNode?n.moveBefore(a,t):n.insertBefore(a,t||null)),t=a;(t=t&&t.nextSibling)&&t.nodeType==8&&!t.data.startsWith("$s"););return t}function gf(e,t,n,o){var l,r=e.key,s=e.type,a=t[n],f=a&&!(2&a.__u);if(a===null&&r==null||f&&r==a.key&&s==a.type)return n;if(o>(f?1:0)){for(l=n-1;l>=0;l--)if((a=t[l])&&!(2&a.__u)&&r==a.key&&s==a.type)return l;for(l=n+1;l<t.length;l++)if((a=t[l])&&!(2&a.__u)&&r==a.key&&s==a.type)return l}return-1}function Ni(e,t,n){n==null&&(n=""),t[0]=="-"?e.setProperty(t,n):e[t]=n}function yl(e,t,n,o,l){var r,s;if(t=="style")if(typeof n=="string")e.style.cssText=n;else{if(typeof o=="string"&&(e.style.cssText=o=""),o)for(t in o)n&&t in n||Ni(e.style,t);if(n)for(t in n)o&&n[t]===o[t]||Ni(e.style,t,n[t])}else if(t[0]=="o"&&t[1]=="n")typeof n!="function"&&(n=null),(e.__e||(e.__e={}))[t]=n,n&&typeof o=="function"||(s=zr[t]||(zr[t]=_f(t)),(e.__a||(e.__a={}))[t]=Wr,r=t!=(t=t.replace(Ii,"$1")),(t=t.slice(2))[0]<"a"&&(t=t.toLowerCase()),n?e.addEventListener(t,s,r):e.removeEventListener(t,s,r));else{if(l=="http://www.w3.org/2000/svg")t=t.replace(/xlink(H|:h)/,"h").replace(/sName$/,"s");else if(t!="width"&&t!="height"&&t!="href"&&t!="list"&&t!="form"&&t!="tabIndex"&&t!="download"&&t!="rowSpan"&&t!="colSpan"&&t!="role"&&t!="popover"&&t in e)try{return void(e[t]=n??"")}catch{}if(typeof n=="function")return;n==null||n===!1&&t[4]!="-"?e.removeAttribute(t):e.setAttribute(t,t=="popover"&&n==1?"":n)}}function _f(e){return function(t){var n=this.__e;if(n){if(n=n[e],t[Sl]==null)t[Sl]=Wr++;else if(t[Sl]<this.__a[e])return;return n($e.event?$e.event(t):t)}}}function qr(e,t,n,o,l,r,s,a,f,d){var $,h,_,g,b,C,T,L,y,A,x,Q,I,X,W,te,j,M,G=t.type;if(t.constructor!==qo)return null;128&n.__u&&(f=32&n.__u,$=n.__c.__z)&&(t.__u|=f,h=r=[],$.nodeType==8?a=kl($,r):r.push($),a=r[0]||a),($=$e.__b)&&$(t);e:if(typeof G=="function"){_=s.length;try{if(L=t.props,y=($=G.prototype)&&$.render,A=($=G.contextType)&&o[$.__c],x=$?A?A.props.value:$.__:o,(g=n.__c)?(t.__c=g,2&g.__g&&(g.__g|=1)):(y?t.__c=g=new G(L,x):(t.__c=g=new xl(L,x),g.constructor=G,g.render=wf),A&&A.sub(g),g.state||(g.state={}),g.__n=o,g.__g|=8,g.__h=[],g.__k=[]),y&&(g.__s||(g.__s=g.state),G.getDerivedStateFromProps&&(g.__s==g.state&&(g.__s=zn({},g.__s)),zn(g.__s,G.getDerivedStateFromProps(L,g.__s)))),b=g.props,C=g.state,g.__v=t,n.__c){if(L!==b&&y&&!G.getDerivedStateFromProps&&g.componentWillReceiveProps&&g.componentWillReceiveProps(L,x),t.__v==n.__v&&!(8&g.__g)||!(4&g.__g)&&g.shouldComponentUpdate&&g.shouldComponentUpdate(L,g.__s,x)===!1){t.__v!=n.__v&&(g.props=L,g.state=g.__s,g.__g&=-9),t.__e=n.__e,t.__k=n.__k,t.__k.some(function(D){D&&(D.__=t)}),El.push.apply(g.__h,g.__k),g.__k=[],g.__h.length&&s.push(g),a=jn(n);break e}g.componentWillUpdate&&g.componentWillUpdate(L,g.__s,x),y&&g.componentDidUpdate&&g.__h.push(function(){g.componentDidUpdate(b,C,T)})}else y&&!G.getDerivedStateFromProps&&g.componentWillMount&&g.componentWillMount(),y&&g.componentDidMount&&g.__h.push(g.componentDidMount);g.context=x,g.props=L,g.__P=e,g.__g&=-5,Q=$e.__r,I=y?1:25;do g.__g&=-9,Q&&Q(t),$=g.render(g.props,g.state=g.__s,g.context);while(8&g.__g&&--I);y&&(El.push.apply(g.__h,g.__k),g.__k=[]),g.state=g.__s,g.getChildContext&&(o=zn({},o,g.getChildContext())),y&&n.__c&&g.getSnapshotBeforeUpdate&&(T=g.getSnapshotBeforeUpdate(b,C)),X=$&&$.type===Ml&&$.key==null?$.props.children:$,L.__P&&($=a,l=(e=L.__P).namespaceURI,f=r=null,n.props&&n.props.__P!=e&&(n.__k.some(function(D){D&&Kr(D,D)}),n.__k=null),a=n.__k&&jn(n,0)),a=Ui(e,X,t,n,o,l,r,s,a,f,d),L.__P&&(t.__e=null,a=$),t.__u&=-161,h&&h.some(Un),g.__h.length&&s.push(g),1&g.__g&&(g.__g&=-4)}catch(D){if(s.length=_,t.__v=null,f||r)if(D&&D.then){if(t.__u|=128|f,r){for(~(j=r.indexOf(a||void 0))||(j=r.length);(M=r[j-1])&&M.nodeType==8;)j--;for(;j<r.length;j++)if(M=r[j])if(r[j]=null,W){if(M==te)break}else{if(M.nodeType!=8)break;M.data.startsWith("$s")&&(te=kl(W=M))}}if(!W){for(;a&&a.nodeType==8&&a.nextSibling;)a=a.nextSibling;W=a}($=kl(W=t.__c.__z||(t.__c.__z=W)))?(t.__e=W,a=$):t.__e=a,a=a&&a.nextSibling}else r&&r.some(Un);else t.__e=n.__e;t.__k||(t.__k=n.__k||[]),t.__k.some(function(K){K&&(K.__=t)}),D&&D.then||ji(t),($=n.__c)&&$.__v!=t&&((t.__c=$).__v=t),$e.__e(D,t,n)}}else a=t.__e=vf(n.__e,t,n,o,l,r,s,f,d,e);return($=$e.diffed)&&$(t),a}function kl(e,t){if(e&&e.nodeType==8&&e.data.startsWith("$s"))for(var n=1;e=e.nextSibling;){if(e.nodeType==8){if(e.data.startsWith("$s"))n++;else if(e.data.startsWith("/$s")&&!--n)return e}t&&t.push(e)}}function ji(e){e&&(e.__c&&(e.__c.__g|=4),e.__k&&e.__k.some(ji))}function Wi(e,t,n){for(var o=0;o<n.length;)Yr(n[o++],n[o++],n[o++]);$e.__c&&$e.__c(t,e),e.some(function(l){try{e=l.__h,l.__h=[],e.some(function(r){r.call(l)})}catch(r){$e.__e(r,l.__v)}})}function vf(e,t,n,o,l,r,s,a,f,d){var $,h,_,g,b,C,T,L,y=n.props||Cl,A=t.props,x=t.type;if(x=="svg"?l="http://www.w3.org/2000/svg":x=="math"?l="http://www.w3.org/1998/Math/MathML":l||(l="http://www.w3.org/1999/xhtml"),r){for($=0;$<r.length;$++)if((b=r[$])&&(x?b.localName==x:b.nodeType==3)){e=b,r[$]=null;break}}if(!e){if(L=d.ownerDocument||document,!x)return L.createTextNode(A);e=L.createElementNS(l,x,A.is?A:d),a&&($e.__m&&$e.__m(t,r),a=!1),r=null}if(x){if(d=x=="template"&&e.content||e,r=x=="textarea"&&A.defaultValue!=null?null:r&&Gr.call(d.childNodes),!a&&r)for(y={},$=0;$<e.attributes.length;$++)y[(b=e.attributes[$]).name]=b.value;for($ in y)b=y[$],$=="dangerouslySetInnerHTML"?_=b:$=="children"||$ in A||$=="value"&&"defaultValue"in A||$=="checked"&&"defaultChecked"in A||yl(e,$,null,b,l);for($ in A)b=A[$],$=="children"?g=b:$=="dangerouslySetInnerHTML"?h=b:$=="value"?C=b:$=="checked"?T=b:a&&typeof b!="function"||y[$]===b||yl(e,$,b,y[$],l);h?(a||_&&(h.__html==_.__html||h.__html==e.innerHTML)||(e.innerHTML=h.__html),t.__k=[]):(_&&(e.textContent=""),(x=="foreignObject"||l=="http://www.w3.org/1998/Math/MathML"&&hf.test(x))&&(l="http://www.w3.org/1999/xhtml"),Ui(d,g,t,n,o,l,r,s,r?r[0]:n.__k&&jn(n,0),a,f),r&&r.some(Un)),a&&x!="textarea"||($="value",x=="progress"&&C==null?e.removeAttribute($):C==null||C===e[$]&&(x!="progress"||C)||yl(e,$,C,y[$],l),$="checked",T!=null&&T!=e[$]&&yl(e,$,T,y[$],l))}else y===A||a&&e.data==A||(e.data=A);return e}function Yr(e,t,n,o){try{typeof e=="function"?t?t.__x=e(t)||1:o&&(o=o.__c||o.__e)&&(t=o.__x)&&(o.__x=null,typeof t=="function"?t():e(null)):e.current=t}catch(l){$e.__e(l,n)}}function Kr(e,t,n){var o,l,r,s;if($e.unmount&&$e.unmount(e),!(o=e.ref)||o.current&&o.current!=e.__e||Yr(o,null,t,e),o=e.__c){if(o.componentWillUnmount)try{o.componentWillUnmount()}catch(a){$e.__e(a,t)}o.__P=o.__n=null}if(o=e.__k)for(s=0;s<o.length;s++)o[s]&&Kr(o[s],t,typeof e.type!="function"||n&&!e.props.__P);n||((o=e.__c)&&(o=o.__z)&&(l=kl(o,r=[]))&&(o==e.__e&&r.some(Un),Un(l),Un(o)),Un(e.__e)),e.__e=e.__c=e.__=null}function wf(e,t,n){return this.constructor(e,n)}function Gi(e,t){var n,o,l,r;$e.__&&$e.__(e,t),t.nodeType==9&&(t=t.documentElement),o=(n=e&&32&e.__u)?null:t.__k,t.__k=Go(Ml,{children:[e]}),l=[],r=[],qr(t,t.__k,o||Cl,Cl,t.namespaceURI,o?null:t.firstChild?Gr.call(t.childNodes):null,l,o?o.__e:t.firstChild,n,r),Wi(l,t.__k,r),t.__k.props.children=null}function qi(e){function t(n){var o,l;return this.getChildContext||(o=new Set,(l={})[t.__c]=this,this.getChildContext=function(){return l},this.shouldComponentUpdate=function(r){this.props.value!=r.value&&o.forEach(function(s){s.__g|=4,jr(s)})},this.sub=function(r){o.add(r);var s=r.componentWillUnmount;r.componentWillUnmount=function(){o.delete(r),s&&s.call(r)}}),n.children}return t.__c="__cC"+Hi++,t.__=e,t.Provider=(t.Consumer=function(n,o){return n.children(o)}).contextType=t,t}$e={__e:function(e,t,n,o){for(var l,r,s;t=t.__;)if((l=t.__c)&&(t=l.__v)&&!(1&l.__g)){l.__g|=4;try{if((s=(r=l.constructor)&&r.getDerivedStateFromError)&&l.setState(r.getDerivedStateFromError(e)),l.componentDidCatch&&(l.componentDidCatch(e,o||{}),s=1),s&&8&l.__g)return void(l.__g|=2)}catch(a){e=a}}throw Tl=0,e}},Oi=0,mf=function(e){return e!=null&&e.constructor===qo},xl.prototype.setState=function(e,t){var n=this.__s;n&&n!=this.state||(n=this.__s=zn({},this.state)),typeof e=="function"&&(e=e(zn({},n),this.props)),e&&(zn(n,e),this.__v&&(t&&this.__k.push(t),jr(this)))},xl.prototype.forceUpdate=function(e){this.__v&&(this.__g|=4,e&&this.__h.push(e),jr(this))},xl.prototype.render=Ml,xn=[],Tl=0,Ri=function(e,t){return e.__v.__b-t.__v.__b},Sl=Symbol(),Ii=/(PointerCapture)$|Capture$/i,Wr=0,zr={},Hi=0;var ta,Xe,Yi,Jr=Object.is,Al=0,na=[],Ll=[],Ke=$e,Ki=Ke.__r,Ji=Ke.diffed,Qi=Ke.__c,Zi=Ke.unmount;function To(e){var t=ta++;Ke.__h&&Ke.__h(Xe,t,Al||e),Al=0;var n=Xe.__H||(Xe.__H={__:[],__h:[]});return n.__[t]||(n.__[t]={})}function q(e){return Al=1,bf(sa,e)}function bf(e,t,n){var o,l=To(2);return l.t=e,l.__c||(l.__=[n?n(t):sa(void 0,t),function(r){var s=(l.__N||l.__)[0],a=l.t(s,r);Jr(s,a)||(l.__N=[a,l.__[1]],l.__c.setState({}))}],l.__c=Xe,Xe.__f||(Xe.__f=!0,Xe.shouldComponentUpdate=(o=Xe.shouldComponentUpdate,function(r,s,a){var f=this.__H;if(!f)return!0;var d=!1,$=this.props!=r;if(f.__.some(function(_){_.__N&&(d=!0,Jr(_.__[0],_.__N[0])||($=!0))}),o){var h=o.call(this,r,s,a);return d?h||$:h}return!d||$}))),l.__}function ut(e,t){var n=To(3);!Ke.__s&&Zr(n.__H,t)&&(n.__P=!0,n.__=e,n.u=t,Xe.__H.__h.push(n))}function et(e,t){var n=To(4);!Ke.__s&&Zr(n.__H,t)&&(n.__P=!1,n.__=e,n.u=t,Xe.__h.push(n))}function ft(e){return Al=5,Wn(function(){return{current:e}},[])}function Wn(e,t){var n=To(7);return Zr(n.__H,t)&&(n.__=e(),n.__H=t),n.__}function oa(e){var t=Xe.context[e.__c],n=To(9);return n.c=e,t?(n.__==null&&(n.__=!0,t.sub(Xe)),t.props.value):e.__}function la(e){var t=To(10),n=q();return t.__=e,Xe.componentDidCatch||(Xe.componentDidCatch=function(o,l){t.__&&t.__(o,l),n[1](o)}),[n[0],function(){return n[1]()}]}function ra(e){for(var t,n=[],o=function(){try{Yo(t)}catch(l){e?Ke.__e(l,{__:(t=t.__P)&&t.__v}):(t.__c=function(){throw l},n.push(t))}};t=Ll.shift();)o();Ll=n}function yf(){var e;do for(ra(1);e=na.shift();){var t=e.__H;if(e.__P&&t)try{t.__h.some(Yo),t.__h.some(Qr),t.__h=[]}catch(n){t.__h=[],Ke.__e(n,e.__v)}}while(Ll.length)}Ke.__k=ra,Ke.__r=function(e){Ki&&Ki(e);var t=e.__c,n=t.__H;n&&(Xe==t?t.__h=[]:(n.__h.some(Yo),n.__h.some(Qr)),n.__h=[],n.__.some(function(o){o.__N&&(o.__=o.__N),o.u=o.__N=void 0})),Xe=t,ta=0},Ke.diffed=function(e){Ji&&Ji(e);var t=e.__c;t&&t.__H&&(t.__H.__h.length&&ea(na.push(t)),t.__H.__.some(function(n){n.u&&(n.__H=n.u)})),Xe=null},Ke.__c=function(e,t){t.some(function(n){try{n.__h.some(Yo),n.__h=n.__h.filter(function(o){return!o.__||Qr(o)})}catch(o){n.__h=[function(){throw o}]}}),Qi&&Qi(e,t)},Ke.unmount=function(e){Zi&&Zi(e);var t,n,o=e.__c;o&&o.__H&&(o.__H.__.some(function(l){try{if(l.__P&&l.__c){if(n===void 0){for(n=e.__;n&&(!n.__c||!n.__c.__P);)n=n.__;n=n&&n.__c}l.__P=n,ea(Ll.push(l))}else Yo(l)}catch(r){t=r}}),o.__H=void 0,t&&Ke.__e(t,o.__v))};var Xi=typeof requestAnimationFrame=="function";function Sf(e){var t=function(){clearTimeout(n),Xi&&cancelAnimationFrame(o),setTimeout(e)},n=setTimeout(t,35),o=Xi&&requestAnimationFrame(t)}function ea(e){e!=1&&Yi==Ke.requestAnimationFrame||((Yi=Ke.requestAnimationFrame)||Sf)(yf)}function Yo(e){var t=e.__c;typeof t=="function"&&(e.__c=void 0,t())}function Qr(e){e.__c=e.__()}function Zr(e,t){return!e||e.length!=t.length||t.some(function(n,o){return!Jr(n,e[o])})}function sa(e,t){return typeof t=="function"?t(e):t}var Xr=`pumphouse-token:${location.pathname}`,ia=["read","deploy","operate"],Pl={token:os(e=>e.getItem(Xr))},es=()=>{},ts=qi();function Ko(){return Pl.token}function Dl(e){os(t=>t.setItem(Xr,e)),es(Pl={token:e})}function Gn(e){os(t=>t.removeItem(Xr)),es(Pl={reason:e})}function aa(){let[e,t]=q(Pl);return et(()=>{es=t},[]),e}function ns(e){let t=oa(ts);if(e&&ia.indexOf(t.role)<ia.indexOf(e))return`needs the role ${e}; your token has the role ${t.role}`}function os(e){try{return e(sessionStorage)}catch{return null}}var xf=1e4,kf="The host no longer accepts your token. It was revoked or replaced.",Nl=class extends Error{constructor(t,n){super(n),this.status=t}get isTemporary(){return this.status===0||this.status===429||this.status>=500}};function xt(e,...t){return String.raw(e,...t.map(encodeURIComponent))}function kt(e,t){let n=new URLSearchParams(Object.entries(t).filter(([,o])=>o));return n.toString()?`${e}?${n}`:e}function kn(e){let[t,n]=e.split("/");return xt`v1/handlers/${t}/${n}`}function It(e,t){return Ht("GET",e,{signal:t})}async function Ht(e,t,n={}){let{token:o=Ko()}=n,{status:l,text:r}=await Tf(e,t,{...n,token:o});if(l===401&&o&&o===Ko()&&Gn(kf),l===204)return null;let s=Cf(r);if(l<300&&s)return s;throw new Nl(l,s?.detail??`unexpected answer with status ${l}`)}async function Tf(e,t,{token:n,body:o,signal:l,timeoutMs:r=xf}){let s=AbortSignal.timeout(r),a={From:"web-ui"};n&&(a.Authorization=`Bearer ${n}`),o&&(a["Content-Type"]="application/json");try{let f=await fetch(t,{method:e,headers:a,body:o&&JSON.stringify(o),cache:"no-store",signal:l?AbortSignal.any([l,s]):s});return{status:f.status,text:await f.text()}}catch{let f=s.aborted?"didn't answer in time":"can't be reached";throw new Nl(0,`the host ${f}`)}}function Cf(e){try{return JSON.parse(e)}catch{return null}}function qn(){(document.querySelector("dialog[open] h2")??document.querySelector("h1"))?.focus({preventScroll:!0})}function ca(){let e=null;addEventListener("focusin",n=>e=n.target),addEventListener("pointerdown",()=>e=null),new MutationObserver(()=>{!e||document.activeElement!==document.body||(e.isConnected?e.focus({preventScroll:!0}):qn())}).observe(document.body,{childList:!0,subtree:!0})}var Ef=new Intl.NumberFormat("en-US",{maximumFractionDigits:1}),Mf=new Intl.NumberFormat("en-US",{notation:"compact"}),ua={hour:"2-digit",minute:"2-digit",hourCycle:"h23"},Af={...ua,second:"2-digit"},Lf=new Intl.DateTimeFormat("en-US",ua),Pf=new Intl.DateTimeFormat("en-US",{...Af,month:"short",day:"numeric"}),ls=["B","KiB","MiB","GiB"],V=e=>Ef.format(e),fa=e=>Mf.format(e),Ol=e=>Lf.format(e),da=e=>Pf.format(e),rn=e=>e.reduce((t,n)=>t+n,0),Yn=e=>e.slice(0,12),gt=e=>e.charAt(0).toUpperCase()+e.slice(1);function De(e,t,n=`${t}s`){return`${V(e)} ${e===1?t:n}`}function dt(e){return De(e,"dead letter")}function Rl(e){return e>0&&e<.1?"<0.1/s":`${V(e<10?e:Math.round(e))}/s`}function Kn(e){return e<120?`${Math.max(0,Math.floor(e))} s`:e<7200?`${Math.floor(e/60)} min`:`${V(Math.floor(e/3600))} h`}function rs(e){return e>=1?`${V(e)} s`:`${(1e3*e).toFixed(e<.01?2:0)} ms`}function Tn(e){let t=Math.max(0,ls.findLastIndex((n,o)=>e>=1024**o));return`${V(e/1024**t)} ${ls[t]}`}function pa(e){let[,t,n]=e.match(/^([\d.]+) ?(B|[KMG]iB)$/)??[];return t*1024**ls.indexOf(n)}function ma(e,t){if(e.length<=t)return e;let n=Math.floor(t/2),o=Jo(e,e.length-n);return`${e.slice(0,Jo(e,n))}\u2026${e.slice(o)}`}function Jo(e,t){return e.codePointAt(t-1)>65535?t-1:t}var $a=function(e,t,n,o){var l;t[0]=0;for(var r=1;r<t.length;r++){var s=t[r++],a=t[r]?(t[0]|=s?1:2,n[t[r++]]):t[++r];s===3?o[0]=a:s===4?o[1]=Object.assign(o[1]||{},a):s===5?(o[1]=o[1]||{})[t[++r]]=a:s===6?o[1][t[++r]]+=a+"":s?(l=e.apply(a,$a(e,a,n,["",null])),o.push(l),a[0]?t[0]|=2:(t[r-2]=0,t[r]=l)):o.push(a)}return o},ha=new Map;function ga(e){var t=ha.get(this);return t||(t=new Map,ha.set(this,t)),(t=$a(this,t.get(e)||(t.set(e,t=(function(n){for(var o,l,r=1,s="",a="",f=[0],d=function(_){r===1&&(_||(s=s.replace(/^\s*\n\s*|\s*\n\s*$/g,"")))?f.push(0,_,s):r===3&&(_||s)?(f.push(3,_,s),r=2):r===2&&s==="..."&&_?f.push(4,_,0):r===2&&s&&!_?f.push(5,0,!0,s):r>=5&&((s||!_&&r===5)&&(f.push(r,0,s,l),r=6),_&&(f.push(r,_,0,l),r=6)),s=""},$=0;$<n.length;$++){$&&(r===1&&d(),d($));for(var h=0;h<n[$].length;h++)o=n[$][h],r===1?o==="<"?(d(),f=[f],r=3):s+=o:r===4?s==="--"&&o===">"?(r=1,s=""):s=o+s[0]:a?o===a?a="":s+=o:o==='"'||o==="'"?a=o:o===">"?(d(),r=1):r&&(o==="="?(r=5,l=s,s=""):o==="/"&&(r<5||n[$][h+1]===">")?(d(),r===3&&(f=f[0]),r=f,(f=f[0]).push(2,0,r),r=0):o===" "||o==="	"||o===`
`||o==="\r"?(d(),r=2):s+=o),r===3&&s==="!--"&&(r=4,f=f[0])}return d(),f})(e)),t),arguments,[])).length>1?t:t[0]}var u=ga.bind(Bi);var _a=2e3,pn=5e3,Df=6e3,Nf=3,Il=new Set;function mn(){Il.forEach(e=>e.restart())}document.addEventListener("visibilitychange",()=>{document.hidden||Il.forEach(e=>e.wake())});function Pe(e,{intervalMs:t=_a,load:n,keepsData:o}={}){let[l,r]=q({}),s=ft();return s.current=n??(a=>It(e,a)),ut(()=>{if(!e)return;let a=new ss((f,d)=>s.current(f,d),t,f=>r(d=>({...d.address===e||o?d:{},...f,address:e})));return Il.add(a),a.restart(),()=>{Il.delete(a),a.stop()}},[e,t]),l.address===e||o?l:{}}function va({data:e,error:t,staleAt:n}){return!!e&&!t&&Date.now()<n}function Hl(){let[,e]=q();ut(()=>{let t=()=>document.hidden||e(Date.now()),n=setInterval(t,1e3);return document.addEventListener("visibilitychange",t),()=>{clearInterval(n),document.removeEventListener("visibilitychange",t)}},[])}var ss=class{#t;#n;#o;#e=!1;constructor(t,n,o){Object.assign(this,{load:t,intervalMs:n,onChange:o})}stop(){clearTimeout(this.#t),this.#n?.abort()}wake(){this.#e&&this.restart()}async restart(){this.stop();let{signal:t}=this.#n=new AbortController,n=Date.now();this.#e=!1;try{let o=await this.load(t,this.#o);t.aborted||this.#r(o,Date.now()-n)}catch(o){t.aborted||this.#s(o)}}#r(t,n){let o=Math.max(this.intervalMs,n*Nf),l=Date.now();this.#o=t,this.onChange({data:t,error:null,updatedAt:l,staleAt:l+o+Df}),this.intervalMs&&this.#l(o)}#s(t){this.onChange({error:t}),(this.intervalMs||t.isTemporary)&&this.#l(_a)}#l(t){this.#t=setTimeout(()=>{this.#e=document.hidden,this.#e||this.restart()},t)}};var ae={overview:"#/",groups:(e={})=>kt("#/dead-letters",e),list:e=>kt("#/dead-letters/list",e),deadLetter:(e,t)=>kt(xt`#/dead-letters/${e}`,t),handlers:"#/handlers",handler:e=>`#/handlers/${e.split("/").map(encodeURIComponent).join("/")}`};function wa(){let[e,t]=q(location.hash);et(()=>{let r=()=>t(location.hash);return addEventListener("hashchange",r),()=>removeEventListener("hashchange",r)},[]);let[,n,o]=e.match(/^#?\/?([^?]*)\??(.*)$/s),l=n.split("/").filter(Boolean).map(ba);return{path:n,segments:l,query:new URLSearchParams(o)}}function is(){if(!location.hash.startsWith("#code="))return null;let e=ba(location.hash.slice(6));return history.replaceState(null,"",ae.overview),e}function ba(e){try{return decodeURIComponent(e)}catch{return e}}function Cn(e){return e.endsWith("/*")}function Fl(e){return e.split("/")[0]}function Jn({handler:e,handlers:t}){return Cn(e)?t.map(n=>n.handler):[e]}var Bl=/((?:(?![ \n\t])[\p{C}\p{Z}\p{Default_Ignorable_Code_Point}\u2800])+)/u,Of=/"[^"\\]*(?:\\.[^"\\]*)*"|\{\s*\}|\[\s*\]|[{}[\],:]|\s+/g;function ya(e){return Array.from(e,t=>`\\u{${t.codePointAt(0).toString(16)}}`).join("")}function Qo(e){return new TextEncoder().encode(e)}function Sa(e){if(e.body_base64==null)return Qo(e.body??"");let t=atob(e.body_base64);return new Uint8Array(t.length).map((n,o)=>t.charCodeAt(o))}function xa(e){return btoa(Array.from(e,t=>String.fromCharCode(t)).join(""))}function as(e){return e.toString(16).padStart(2,"0")}function ka(e,t,n){let o=r=>r>=32&&r<127?String.fromCharCode(r):".",l=[];for(let r=t;r<Math.min(n,e.length);r+=16){let s=Array.from(e.subarray(r,r+16)),a=s.map(as).join(" ").padEnd(48);l.push(`${r.toString(16).padStart(8,"0")}  ${a} ${s.map(o).join("")}`)}return l.join(`
`)}function Zo(e){try{return JSON.parse(e),!0}catch{return!1}}function Ta(e){let t=0,n=o=>`
${"  ".repeat(Math.min(t+=o,16))}`;return e.replace(Of,o=>o==="{"||o==="["?o+n(1):o==="}"||o==="]"?n(-1)+o:o===","?o+n(0):o===":"?": ":o.trim())}function Vl(e,t){let n=URL.createObjectURL(new Blob(t,{type:"application/octet-stream"}));Object.assign(document.createElement("a"),{href:n,download:e}).click(),setTimeout(()=>URL.revokeObjectURL(n),6e4)}var Rf={ok:"M6 10.3l2.8 2.7L14 7.5",error:"M10 5.5v5.2M10 14.2v.1",warning:"M10 5.5v5.2M10 14.2v.1",info:"M10 9.3v5.2M10 5.8v.1",unknown:"M6 10h.1M10 10h.1M14 10h.1"};function R({value:e,max:t=4e3}){let n=ma(e,t).split(Bl),o=l=>u`<span class="escape">${ya(l)}</span>`;return u`<bdi dir="ltr">${n.map((l,r)=>r%2?o(l):l)}</bdi>`}function hn({level:e}){return u`<svg class="icon ${e}" viewBox="0 0 20 20" aria-hidden="true">
    <circle cx="10" cy="10" r="10" />
    <path d=${Rf[e]} />
  </svg>`}function Ft({level:e="unknown",children:t}){return u`<span class="badge ${e}">${t}</span>`}function Tt({value:e}){return e==null?u`<span class="muted" title="Unknown">–</span>`:u`<span class=${e===0?"muted":""}>${V(e)}</span>`}function tt({value:e}){let t=Date.parse(e),n=Number.isNaN(t)?e:da(t);return u`<time datetime=${e} title=${e}>${n}</time>`}function nt({digest:e}){return u`<code title=${e}><${R} value=${Yn(e)} /></code>`}function sn({name:e}){return Cn(e)?u`<span class="muted">no handler (<${R} value=${Fl(e)} max=${140} />)</span>`:u`<a href=${ae.handler(e)}><${R} value=${e} max=${140} /></a>`}function Z({kind:e="",needs:t,isDisabled:n,onClick:o,label:l,hint:r,type:s="button",children:a}){let f=ns(t),d=!!(f||n);return u`<button
    type=${s}
    class="button ${e}"
    aria-label=${l}
    aria-disabled=${d?"true":void 0}
    title=${f?`This ${f}.`:r}
    onClick=${$=>d?$.preventDefault():o?.()}
  >${a}</button>`}function an({needs:e,action:t}){let n=ns(e);return n&&u`<p class="note">${t} ${n}.</p>`}function ot({text:e}){let[t,n]=q(!1),o=()=>navigator.clipboard.writeText(e).then(()=>n(!0),()=>{});return ut(()=>n(!1),[e]),u`<div class="command">
    <code>${e}</code>
    ${navigator.clipboard&&u`<${Z} kind="quiet small" onClick=${o}>${t?"Copied":"Copy"}<//>`}
  </div>`}function we({level:e="info",action:t,children:n}){return u`<div class="notice ${e}" role=${e==="error"?"alert":void 0}>
    <${hn} level=${e} />
    <div class="grow">${n}</div>
    ${t}
  </div>`}function He({error:e,title:t}){if(!e)return null;let n=t?`${t}: ${e.message}`:gt(e.message);return u`<${we} level="error"><${R} value=${n} /><//>`}function Fe({title:e,children:t}){return u`<div class="empty">
    <strong>${e}</strong>${t&&u`<p>${t}</p>`}
  </div>`}function _t({result:{data:e,error:t},what:n,children:o}){let l=e&&t?.status===0?null:t;return u`
    <${He} error=${l} title="Can't ${e?"update":"load"} ${n}" />
    ${e?o(e):!t&&u`<p class="empty loading">Loading ${n}…</p>`}
  `}function Ct({title:e,heading:t=e,parents:n=[],subtitle:o,children:l}){return Xo(e),u`<div class="page-header">
    <div class="grow">
      ${n.length>0&&u`<nav class="breadcrumbs" aria-label="Breadcrumbs">
          ${n.map(([r,s])=>u`<a href=${s}>${r}</a>`)}
        </nav>`}
      <h1 tabindex="-1">${t}</h1>
      ${o&&u`<p class="subtitle">${o}</p>`}
    </div>
    <div class="actions">${l}</div>
  </div>`}function Xo(e){ut(()=>{document.title=`${e} \xB7 Pumphouse`},[e])}function Ee({title:e,tools:t,children:n}){return u`<section class="card" aria-label=${e}>
    <div class="card-header">
      <h2>${e}</h2>
      <div class="actions">${t}</div>
    </div>
    ${n}
  </section>`}function Qn({rows:e,kind:t="facts"}){let n=r=>typeof r=="string"?u`<${R} value=${r} />`:r,o=([r,s])=>u`<div><dt>${n(r)}</dt><dd>${n(s)}</dd></div>`,l=e.filter(([,r])=>r!=null&&r!==!1);return u`<dl class=${t}>
    ${l.map(o)}
  </dl>`}function En({label:e,value:t,onInput:n}){return u`<input
    type="search"
    aria-label=${e}
    placeholder=${e}
    value=${t}
    onInput=${o=>n(o.target.value)}
  />`}var If=["group","handler","subscription","reason","text","since","missing"],el=new Map([["1h",{label:"Last hour",hours:1}],["24h",{label:"Last 24 hours",hours:24}],["7d",{label:"Last 7 days",hours:168}]]);function Ca(e){let t=Object.fromEntries(If.filter(n=>e.get(n)).map(n=>[n,e.get(n)]));return el.has(t.since)||delete t.since,t.missing==="true"?t.missing=!0:delete t.missing,t}function Ul(e){if(!e.since)return e;let t=new Date(Date.now()-el.get(e.since).hours*36e5);return{...e,since:t.toISOString()}}function Bt(e,t={},n=[]){let o=Object.entries(t).flatMap(([a,f])=>[f].flat().map(d=>[a,d])).filter(([,a])=>a).map(Hf),l=n.map(us),s=n.some(a=>a.startsWith("-"))?[...o,"--",...l]:[...l,...o];return["pumphouse",e,...s].join(" ")}function Ea(e){return["pumphouse",...e.map(us)].join(" ")}function zl(e,{ids:t,...n},o={}){let l=!t&&cs(n);return Bt(`dead-letters ${e}`,{...n,all:l,...o},t)}function cs(e){return Object.keys(e).every(t=>t==="missing")}function Hf([e,t]){if(t===!0)return`--${e}`;let n=String(t);return`--${e}${n.startsWith("-")?"=":" "}${us(n)}`}function us(e){return/^[\w./:-]+$/.test(e)?e:Bl.test(e)||/[\n\t]/.test(e)?`$'${Array.from(Qo(e),t=>`\\x${as(t)}`).join("")}'`:`'${e.replace(/['\\]/g,"'\\$&'")}'`}var tl=1e5,Ff=500,Bf=2e3,Vf=1e3,Uf=["failed","unknown","duplicate","not-found","not-removed"],Ma=4,zf=512*1024*1024,fs=new Set;function Co(){return{selected:0,finished:0,read:0,...{planned:[],failures:[],errors:[],totals:new Map}}}function ds(e){return Ht("DELETE",xt`v1/jobs/${e}`)}async function Gl(e,t,n){let o=await Ht("POST",`v1/dead-letters/${e}?wait_ms=0`,{body:t});return ps(o,n)}async function ps(e,t){let n={...Co(),jobId:e.id},o=!1;for(;e.results&&Wf(n,e),!e.done;){t.onProgress({...n}),t.cancel.aborted&&!o&&(await jl(()=>ds(e.id),n,t),o=!0),t.leave.throwIfAborted();let l=kt(xt`v1/jobs/${e.id}`,{wait_ms:Ff,after:e.next});e=await jl(()=>It(l),n,t)}return t.leave.aborted||fs.add(e.id),n}async function Aa(e,t){let n=Co(),o=new Map,l="";for(;l!=null&&n.planned.length<=tl;){t.leave.throwIfAborted();let r=kt("v1/dead-letters",{...e,limit:Vf,after:l}),s=await jl(()=>It(r),n,t);Object.entries(s.withheld).forEach(([a,f])=>o.set(a,f));for(let{id:a}of s.entries.filter(f=>!o.has(f.id)))Wl(n,{id:a,result:"planned",detail:"to save it in a file"});t.onProgress({...n}),l=s.next}return o.forEach((r,s)=>Wl(n,{id:s,result:"failed",detail:r})),n}async function ms(e,t){let n={...Co(),selected:e.length},o=[],l=0;for(let r=0;r<e.length&&l<zf;r+=Ma){let s=e.slice(r,r+Ma),a=await Promise.all(s.map(f=>jf(f,n,t)));if(t.cancel.aborted)return{...Co(),isCancelled:!0};for(let{line:f,...d}of a)Wl(n,d),f&&o.push(f),l+=f?.length??0;t.onProgress({...n})}return n.finished<e.length&&(n.errors=[`the file is full at ${Tn(l)}; use the command to save all`]),o.length>0&&Vl("dead-letters.json",o),n}async function jf(e,t,n){try{let o=()=>It(xt`v1/dead-letters/${e}`),{message:l}=await jl(o,t,{...n,leave:n.cancel});return{id:e,result:"saved",line:`${JSON.stringify(l)}
`}}catch(o){return{id:e,result:o.status===404?"not-found":"failed",detail:o.message}}}async function jl(e,t,n){for(;;)try{return await e()}catch(o){if(!o.isTemporary||n.leave.aborted)throw o;n.onProgress({...t,interruption:o.message}),await new Promise(l=>setTimeout(l,Bf))}}function Wf(e,t){t.results.forEach(s=>Wl(e,s));let{selected:n,finished:o,read:l,errors:r}=t;Object.assign(e,{selected:n,finished:o,read:l,errors:r}),Object.assign(e,{waitingFor:t.waiting_for,isCancelled:t.cancelled})}function Wl(e,t){e.finished+=1,e.totals.set(t.result,(e.totals.get(t.result)??0)+1),t.result==="planned"&&e.planned.push(t),Uf.includes(t.result)&&e.failures.push(t)}function Zn({title:e,onClose:t,children:n}){let o=ft();et(()=>{let r=document.activeElement;return o.current.showModal(),qn(),()=>queueMicrotask(()=>r.isConnected?r.focus():qn())},[]);let l=r=>{r.target===o.current&&t()};return u`<dialog
    ref=${o}
    aria-labelledby="dialog-title"
    onCancel=${l}
    onClose=${l}
  >
    <h2 id="dialog-title" tabindex="-1">${e}</h2>
    ${n}
  </dialog>`}var Gf=256*1024,La=16*1024*1024;function Pa({action:{message:e,needsTarget:t},status:n,onSubmit:o,onClose:l}){let[r,s]=q(null);async function a(f){f.preventDefault();let{body:d,to:$}=f.target.elements;try{o({to:$?.value||void 0,to_handlers:new FormData(f.target).getAll("handler"),body_base64:d&&xa(await Kf(d))})}catch(h){s(h)}}return u`<form class="stack" onSubmit=${a}>
    ${e&&u`<${Yf} original=${e.body} />`}
    ${t&&u`<${qf} subscriptions=${n.subscriptions} />`}
    <${He} error=${r} />
    <div class="dialog-actions">
      <${Z} onClick=${l}>Cancel<//>
      <${Z} type="submit" kind="primary">Preview<//>
    </div>
  </form>`}function qf({subscriptions:e}){let[t,n]=q(""),o=e.filter(({name:l})=>l===t).flatMap(Jn);return u`
    <label class="field">
      Subscription for dead letters that name none
      <select name="to" onChange=${l=>n(l.target.value)}>
        <option value="">Leave them out</option>
        ${e.map(({name:l})=>u`<option value=${l}>${l}</option>`)}
      </select>
    </label>
    ${o.length>1&&u`<div key=${t} class="stack tight" role="group" aria-labelledby="to-handlers">
        <p id="to-handlers">Handlers that haven't handled them yet</p>
        ${o.map(l=>u`<label><input type="checkbox" name="handler" value=${l} /> ${l}</label>`)}
      </div>`}
  `}function Yf({original:e}){let[t,n]=q(e);if(e==null||e.length>Gf||e.includes("\r"))return u`
      <p>
        This body is binary, is large, or has carriage returns, so the page can't edit it exactly.
        Download it, correct it, and choose the file.
      </p>
      <label class="field">Corrected body<input name="body" type="file" required /></label>
    `;let o=Zo(e)&&!Zo(t);return u`
    <label class="field" for="corrected-body">Corrected body</label>
    <textarea
      id="corrected-body"
      name="body"
      rows="10"
      spellcheck=${!1}
      value=${t}
      onInput=${l=>n(l.target.value)}
    />
    <p class="note" role="status">
      ${o?"The original was valid JSON, but this isn't.":"The headers stay the same."}
    </p>
  `}async function Kf(e){if(!e.files)return Qo(e.value);let[t]=e.files;if(t.size>La)throw new Error(`the file is larger than ${Tn(La)}`);return new Uint8Array(await t.arrayBuffer())}function Je({label:e,columns:t,rows:n,rowKey:o,isNested:l}){let r=({title:f,kind:d=""})=>u`<th scope="col" class=${d}>
      <span class=${d.includes("control")?"visually-hidden":""}>${f}</span>
    </th>`,s=f=>t.map(({title:d,kind:$,cell:h})=>u`<td class=${$} data-title=${d}>${h(f)}</td>`),a=f=>u`<tr key=${o(f)} class=${l?.(f)?"nested":void 0}>${s(f)}</tr>`;return u`<table aria-label=${e}>
    <thead><tr>${t.map(r)}</tr></thead>
    <tbody>${n.map(a)}</tbody>
  </table>`}function Vt(e,t,n=25){let[o,l]=q(0),r=Math.max(0,Math.ceil(e.length/n)-1),s=Math.min(o,r),a=s*n,f=e.slice(a,a+n),d=u`<${nl}
    label=${t}
    text="${V(a+1)}–${V(a+f.length)} of ${V(e.length)}"
    onPrevious=${s>0&&(()=>l(s-1))}
    onNext=${s<r&&(()=>l(s+1))}
  />`;return{rows:f,pager:d,reset:()=>l(0)}}function ql(e,t,n){let[o,l]=q(""),r=o.trim().toLowerCase(),s=e.filter(h=>n(h).some(_=>_.toLowerCase().includes(r))),{rows:a,pager:f,reset:d}=Vt(s,t),$=h=>{l(h),d()};return{rows:a,pager:f,search:{label:`Search ${t}`,value:o,onInput:$}}}function nl({label:e,text:t,onPrevious:n,onNext:o}){return!n&&!o?null:u`<nav class="pager" aria-label="Pages of ${e}">
    <span class="grow muted">${t}</span>
    <${Z} kind="small" isDisabled=${!n} onClick=${n}>Previous<//>
    <${Z} kind="small" isDisabled=${!o} onClick=${o}>Next<//>
  </nav>`}var Jf=5;function Yl({label:e,progress:t}){let{selected:n,finished:o,read:l,waitingFor:r,failures:s,interruption:a}=t,f=[n>0&&`${V(o)} of ${V(n)} done`,n===0&&o>0&&`${V(o)} found`,s.length>0&&De(s.length,"failure"),l>0&&`${V(l)} received from the broker`,r&&`waiting for ${r}`];return u`<div class="stack tight">
    <p class="lead" role="status">${e}…</p>
    <${hs} label=${e} finished=${o} selected=${n} />
    <p class="muted"><${R} value=${f.filter(Boolean).join(" \xB7 ")||"Starting"} /></p>
    ${a&&u`<${we} level="warning">
        <${R} value="Connection lost: ${a}. The page keeps trying." />
      <//>`}
  </div>`}function hs({label:e,finished:t,selected:n}){return n===0?u`<progress key="unknown" aria-label=${e} />`:u`<progress aria-label=${e} max=${n} value=${t} />`}function $s({task:{progress:e,error:t,continues:n},name:o}){let{totals:l,failures:r,errors:s,isCancelled:a,read:f}=e,d=Array.from(l,([C,T])=>`${V(T)} ${C}`),$=o==="scan"?`${dt(f)} read`:"nothing was done",h=d.join(", ")||$;if(t){let C=n&&(t.status===0||t.status>=500||e.jobId);return u`
      <${He}
        error=${t}
        title=${C?"The result is unknown":"The host refused it"}
      />
      ${d.length>0&&u`<p>Until then: ${h}.</p>`}
      ${C&&u`<p>The job may still run. It is safe to repeat the action.</p>`}
      <${ol} progress=${e} />
    `}let _=r.length>0||s.length>0;return u`
    <p class="lead" role="status"><${hn} level=${a?"warning":_?"error":"ok"} />${a?"Cancelled":_?"Ended with problems":"Done"}: ${h}</p>
    <${ol} progress=${e} />
  `}function ol({progress:{errors:e,failures:t},title:n="Failures"}){return u`
    ${e.map(o=>u`<${we} level="warning"><${R} value=${o} /><//>`)}
    ${t.length>0&&u`<h3>${n} (${V(t.length)})</h3>
      <${gs} label="failures" reports=${t} />`}
  `}function gs({label:e,reports:t}){let{rows:n,pager:o}=Vt(t,e,Jf),l=({result:r,detail:s})=>`${r}${r==="planned"?"":":"} ${s}`;return u`<div class="reports">
    <ul aria-label=${e}>
      ${n.map(r=>u`<li>
          <code><${R} value=${r.id} /></code>
          <span><${R} value=${l(r)} max=${600} /></span>
        </li>`)}
    </ul>
    ${o}
  </div>`}var Qf=1e6,_s={redrive:{title:"Redrive dead letters",verb:"redrive",effect:"Each goes back to its handler, and is removed once the handler has confirmed it."},correct:{title:"Correct and redrive",verb:"redrive",effect:"The handler gets the corrected body. After an ack, the dead letter is removed."},discard:{title:"Discard dead letters",verb:"discard",effect:"Discarding removes them permanently. You can't undo it."},save:{title:"Save dead letters",verb:"save",effect:"They stay where they are. The file has one message a line, like the output of the command."},scan:{title:"Scan the destinations"}};function Da({action:e,status:t,onClose:n}){let o=e.name==="correct"||e.name==="redrive"&&e.needsTarget,[l,r]=q(o?null:{}),s=()=>{n(),mn()},a=u`<${Pa}
    action=${e}
    status=${t}
    onSubmit=${r}
    onClose=${s}
  />`;return e.jobId||e.name==="scan"?a=u`<${Zf} action=${e} onClose=${s} />`:l&&(a=u`<${Xf} action=${e} options=${l} onClose=${s} />`),u`<${Zn} title=${_s[e.name].title} onClose=${s}>${a}<//>`}function Kl(){let[e,t]=q(null),n=ft();ut(()=>()=>n.current?.abort(),[]);async function o(l,{continues:r=!1}={}){let s=new AbortController;n.current=new AbortController;let{signal:a}=n.current;r||(a.onabort=()=>s.abort());let f=$=>a.aborted||t(h=>({...h,...$})),d=()=>{s.abort(),f({isCancelling:!0})};t({progress:Co(),continues:r,onCancel:d});try{f({progress:await l({onProgress:h=>f({progress:h}),cancel:s.signal,leave:a}),isDone:!0})}catch($){f({error:$,isDone:!0})}r&&mn()}return[e,o]}function Zf({action:{name:e,jobId:t},onClose:n}){let[o,l]=Kl();et(()=>{l(a=>t?ps({id:t},a):Gl("scan",{},a),{continues:!0})},[]);let r=e==="scan"&&Bt("dead-letters",{scan:!0});return o&&u`<${Na} task=${o} name=${e} equivalent=${r} onClose=${n} />`}function Xf({action:{name:e,filter:t},options:n,onClose:o}){let[l,r]=Kl(),[s,a]=Kl(),[f,d]=q(""),{verb:$}=_s[e];et(()=>{let b={filter:t,all:cs(t),dry_run:!0,...n};r(C=>$==="save"?Aa(t,C):Gl($,b,C))},[]);function h(b){if($==="save")return a(T=>ms(b,T));let C={filter:{...t,ids:b},...n,...f&&{rate:Number(f)}};a(T=>Gl($,C,T),{continues:!0})}let _=zl($==="save"?"export":$,t,{to:n.to,"to-handler":n.to_handlers,rate:f&&Number(f),"with-body":e==="correct"&&"corrected.json"}),g={name:e,equivalent:_,onClose:o};return s?u`<${Na} task=${s} ...${g} />`:l?.isDone&&!l.error&&!l.progress.isCancelled?u`<${ed}
      progress=${l.progress}
      rate=${f}
      onRate=${d}
      onConfirm=${h}
      ...${g}
    />`:u`
    <${He} error=${l?.error} title="The preview failed" />
    ${l?.progress.isCancelled&&u`<${we}>The preview was cancelled.<//>`}
    ${l&&!l.isDone&&u`<${Yl} label="Preparing the preview" progress=${l.progress} />`}
    <p class="muted">Nothing changes until you confirm.</p>
    <div class="dialog-actions"><${Z} onClick=${o}>Cancel<//></div>
  `}function ed({name:e,progress:t,equivalent:n,rate:o,onRate:l,onConfirm:r,onClose:s}){let[a,f]=Kl(),{verb:d,effect:$}=_s[e],h=t.planned.slice(0,tl),_=h.map(T=>T.id),g=a&&!a.isDone;if(_.length===0)return u`
      <p class="lead" role="status">There is nothing to ${d}.</p>
      <${ol} progress=${t} />
      <div class="dialog-actions"><${Z} onClick=${s}>Close<//></div>
    `;let b=T=>{T.preventDefault(),r(_)},C=()=>f(T=>ms(_,T));return u`<form class="stack" onSubmit=${b}>
    <div role="status">
      <p class="lead">This will ${d} ${dt(_.length)}.</p>
      <p class="muted">${$}</p>
    </div>
    ${t.planned.length>tl&&u`<${we}>More match. One action takes ${V(tl)}; repeat it for the rest.<//>`}
    <${gs} label="planned dead letters" reports=${h} />
    <${ol} progress=${t} title="Left out" />
    ${e==="redrive"&&_.length>1&&u`<${td} rate=${o} onRate=${l} />`}
    ${g&&u`<${Yl} label="Saving" progress=${a.progress} />`}
    ${a?.isDone&&u`<${$s} task=${a} name="save" />`}
    <${ot} text=${n} />
    <div class="dialog-actions">
      <${Z} onClick=${s}>Cancel<//>
      ${d==="discard"&&u`<${Z} isDisabled=${g} onClick=${C}>Save a copy<//>`}
      <${Z}
        type="submit"
        kind=${d==="discard"?"primary danger":"primary"}
        isDisabled=${g}
      >
        ${gt(d)} ${dt(_.length)}
      <//>
    </div>
  </form>`}function td({rate:e,onRate:t}){return u`<label class="field inline">
    Maximum rate per second
    <input
      type="number"
      min="1"
      max=${Qf}
      placeholder="No limit"
      value=${e}
      onInput=${n=>t(n.target.value)}
    />
  </label>`}function Na({task:e,name:t,equivalent:n,onClose:o}){let{progress:l,isDone:r,isCancelling:s,continues:a,onCancel:f}=e,d=s?"Finishing the messages in progress":"In progress";return u`
    ${r&&u`<${$s} task=${e} name=${t} />`}
    ${!r&&u`<${Yl} label=${d} progress=${l} />`}
    ${!r&&a&&u`<p class="muted">The job continues if you close this dialog or the tab.</p>`}
    ${n&&u`<${ot} text=${n} />`}
    <div class="dialog-actions">
      ${!r&&u`<${Z} isDisabled=${s} onClick=${f}>
          ${a?"Cancel job":"Cancel"}
        <//>`}
      ${(r||a)&&u`<${Z} onClick=${o}>Close<//>`}
    </div>
  `}var nd=["unacceptable","delivery-error","none"],od=300,Oa=3;function ll(e,t,n={}){let o=r=>kt(e,{...r,...n}),l=r=>It(o(Ul(t)),r);return Pe(o(t),{intervalMs:pn,load:l})}function Jl({filter:e,link:t,status:n}){let o=d=>location.replace(t({...e,...d})),[l,r]=q(e.text??"");ut(()=>r(e.text??""),[e.text]),ut(()=>{if(l===(e.text??""))return;let d=setTimeout(()=>o({text:l}),od);return()=>clearTimeout(d)},[l,t(e)]);let s=(d,$)=>[...new Set([...$,e[d]])].filter(Boolean),a=(d,$,h,_,g=b=>b)=>u`<select
      aria-label=${$}
      value=${e[d]??""}
      onChange=${b=>o({[d]:b.target.value})}
    >
      <option value="">${h}</option>
      ${s(d,_).map(b=>u`<option value=${b}>${g(b)}</option>`)}
    </select>`,f=(d,$)=>e[d]&&u`<a class="chip" href=${t({...e,[d]:null})} title="Remove this filter">
      <${R} value=${$} max=${80} /><span aria-hidden="true">×</span>
    </a>`;return u`<div class="filters" role="search" aria-label="Dead letters">
    <${En} label="Search errors" value=${l} onInput=${r} />
    ${a("subscription","Subscription","All subscriptions",n.subscriptions.map(d=>d.name))}
    ${a("reason","Reason","Any reason",nd)}
    ${a("since","Time of rejection","Any time",el.keys(),rd)}
    ${f("group",`Group ${e.group}`)}
    ${f("handler",ld(e.handler))}
    ${f("missing","Only in the index")}
  </div>`}function Xn({scope:e="",selection:t,onAction:n}){let o=(l,r,s)=>u`<${Z} kind=${r} needs=${s} onClick=${()=>n({name:l,...t})}>
      ${`${gt(l)} ${e}`.trim()}
    <//>`;return[o("save"),o("discard","danger","operate"),o("redrive","primary","operate")]}function Ia({destinations:e}){return e.every(t=>!t.is_configured||t.depth===t.indexed)}function Ql({summary:e,filter:t,onAction:n}){if(!e)return null;if(t.missing)return u`<${we}>
      Only the index still has these copies. The broker has dropped the messages, or another host
      or program has removed them, maybe after a redrive.
    <//>`;let o=e.destinations.filter(f=>f.is_configured&&f.depth!==f.indexed),l=e.destinations.filter(f=>f.missing>0),r=o.some(f=>f.depth>f.indexed)?"warning":"info",s=u`<${Z}
    kind="small"
    needs="operate"
    onClick=${()=>n({name:"scan"})}
  >
    Scan
  <//>`,a=u`<a class="button small" href=${ae.groups({missing:!0})}>
    Show copies
  </a>`;return u`
    ${o.length>0&&u`<${we} level=${r} action=${s}>
        <strong>This list may be incomplete.</strong> A scan reads the destinations.
        <${Ra} destinations=${o} describe=${sd} />
      <//>`}
    ${l.length>0&&u`<${we} action=${a}>
        <strong>The index has copies that aren't in this list.</strong>
        <${Ra} destinations=${l} describe=${id} />
      <//>`}
  `}function Ra({destinations:e,describe:t}){let n=l=>u`<p><${R} value=${t(l)} /></p>`,o=e.length-Oa;return u`
    ${e.slice(0,Oa).map(n)}
    ${o>0&&u`<p>and ${V(o)} more</p>`}
  `}function ld(e=""){return Cn(e)?`No handler (${Fl(e)})`:`Handler ${e}`}function rd(e){return el.get(e).label}function sd({name:e,depth:t,indexed:n}){return t==null?`${e} didn't report its number of dead letters.`:`${e} has ${dt(t)}, but the host knows ${V(n)}.`}function id({name:e,missing:t,is_configured:n}){return n?`${e} no longer delivers ${dt(t)}.`:`${e} had ${dt(t)}, but this host's configuration doesn't name it.`}var Zl=16*1024,ad=1024*1024,cd=["originalTopic","originalMessageType","originalMessageId","originalTimestamp","rejectionReason","rejectionCause","rejectionMessage","rejectionTimestamp","rejectedBy","deliveryCount","redriveCount","firstRejection"];function Ha({id:e,filter:t,jobs:n,onAction:o}){let l=/^[\da-f-]+$/.test(e),r=Pe(l?xt`v1/dead-letters/${e}`:null,{intervalMs:null}),s=!l||r.error?.status===404,a=!s&&r.data,f=[["Dead letters",ae.groups()]];Object.keys(t).length>0&&f.push([t.group?"Group":"List",ae.list(t)]);let d=u`Dead letter <code><${R} value=${e} max=${64} /></code>`;return u`
    <${Ct} title="Dead letter" heading=${d} parents=${f}>
      ${a&&u`<${ud} letter=${a} isMissing=${t.missing} onAction=${o} />`}
    <//>
    <${an} needs="operate" action="Correcting, redriving and discarding" />
    ${n}
    ${s?u`<div class="card">
            <${Fe} title="The host doesn't know this dead letter">
              ${"It may have been redriven or discarded. "}
              <a href=${f.at(-1)[1]}>Show the others</a>
            <//>
          </div>`:u`<${_t} result=${r} what="the dead letter">
            ${$=>u`<${fd} ...${$} />`}
          <//>`}
  `}function ud({letter:{entry:e,message:t},isMissing:n,onAction:o}){let r={filter:{ids:[e.id],...n&&{missing:!0}},needsTarget:!e.subscription};return u`
    <${Z} needs="operate" onClick=${()=>o({name:"correct",message:t,...r})}>Correct<//>
    <${Xn} selection=${r} onAction=${o} />
  `}function fd({entry:e,message:t}){let n=[["Error",e.error||"The message has no error text."],["Error of the last redrive",e.redrive_error],["First error",e.first_error]],o=([l,r])=>r&&u`<${Ee} title=${l}>
      <pre class="error-text"><${R} value=${r} max=${Zl} /></pre>
    <//>`;return u`<div class="columns">
    <div class="stack">
      ${n.map(o)}
      <${md} id=${e.id} message=${t} />
      <${pd} headers=${t.headers} />
    </div>
    <${dd} entry=${e} message=${t} />
  </div>`}function dd({entry:e,message:t}){let n=[["Subscription",e.subscription],["Handler",e.handler&&u`<${sn} name=${e.handler} />`],["Version",e.version&&u`<${nt} digest=${e.version} />`],["Rejected",u`<${tt} value=${e.rejected_at} />`],["Reason",e.reason],["Deliveries",e.deliveries],["Redrives",e.redrives],["Destination",e.destination],["Moved from",e.moved_from],["Message id",u`<code><${R} value=${e.message_id} /></code>`],["Ordering key",e.ordering_key],["Content type",t.content_type]];return u`<${Ee} title="Details">
    <${Qn} rows=${n} />
    <div class="card-footer">
      <${ot} text=${zl("show",{ids:[e.id]})} />
    </div>
  <//>`}function pd({headers:e}){let t=Array.isArray(e)?e:Object.entries(e),{rows:n,pager:o}=Vt(t.filter(([l])=>!cd.includes(l)),"headers");return u`<${Ee} title="Headers">
    ${n.length>0&&u`<${Qn} kind="facts headers" rows=${n} />`}
    ${n.length===0&&u`<p class="empty">The sender set no headers.</p>`}
    ${o}
  <//>`}function md({id:e,message:t}){let n=Wn(()=>Sa(t),[t]),o=Wn(()=>hd(t,n),[t]),[l,r]=q(o[0]),s=f=>u`<button type="button" aria-pressed=${f===l} onClick=${()=>r(f)}>
      ${f}
    </button>`,a=u`
    <span class="muted">${Tn(n.length)}</span>
    <div class="segments" role="group" aria-label="Format">${o.map(s)}</div>
    <${Z} kind="small" onClick=${()=>Vl(`${e}.bin`,[n])}>Download<//>
  `;return u`<${Ee} title="Body" tools=${a}>
    ${n.length>0?u`<${$d} key=${l} format=${l} text=${t.body} bytes=${n} />`:u`<p class="empty">The body is empty.</p>`}
  <//>`}function hd({body:e},t){return e==null?["Hex"]:t.length<=ad&&Zo(e)?["Text","JSON","Hex"]:["Text","Hex"]}function $d({format:e,text:t,bytes:n}){let[o,l]=q(0),r=Wn(()=>e==="Hex"?n:e==="JSON"?Ta(t):t,[n]),s=Math.ceil(r.length/Zl),[a,f]=[o*Zl,(o+1)*Zl],d=e==="Hex"?ka(n,a,f):r.slice(Jo(r,a),Jo(r,f));return u`
    <pre
      class="body ${e.toLowerCase()}"
      tabindex="0"
      role="group"
      aria-label="Content of the body"
    >
      <${R} value=${d} max=${1/0} />
    </pre>
    <${nl}
      label="the body"
      text="Part ${V(o+1)} of ${V(s)}"
      onPrevious=${o>0&&(()=>l(o-1))}
      onNext=${o+1<s&&(()=>l(o+1))}
    />
  `}function Fa({filter:e,status:t,jobs:n,onAction:o}){let l=ll("v1/dead-letters/summary",e),{total:r,groups:s=[]}=l.data??{},a={filter:e,needsTarget:s.some(f=>!f.handler)};return u`
    <${Ct} title="Dead letters">
      ${r>0&&u`<${Xn} scope="all" selection=${a} onAction=${o} />`}
    <//>
    <${an} needs="operate" action="Scanning, redriving and discarding" />
    ${n}
    <${Ql} summary=${l.data} filter=${e} onAction=${o} />
    <section class="card" aria-label="Groups">
      <${Jl} filter=${e} link=${ae.groups} status=${t} />
      <${_t} result=${l} what="the dead letters">
        ${f=>u`<${gd} summary=${f} filter=${e} />`}
      <//>
    </section>
  `}function gd({summary:e,filter:t}){let{groups:n,total:o}=e,{rows:l,pager:r}=Vt(n,"groups"),s=o-rn(n.map(d=>d.count));return o===0?u`<${vs} summary=${e} filter=${t} />`:u`
    <${Je} label="Groups" columns=${[{title:"Cause",kind:"main long",cell:d=>u`<a href=${ae.list({...t,group:d.id})}>
      <${R} value=${d.cause||"no error text"} max=${200} />
    </a>`},{title:"Count",kind:"number",cell:d=>u`<${Tt} value=${d.count} />`},{title:"Handler",kind:"name",cell:d=>u`<${Xl} ...${d} />`},{title:"First",cell:d=>u`<${tt} value=${d.first} />`},{title:"Last",cell:d=>u`<${tt} value=${d.last} />`}]} rows=${l} rowKey=${d=>d.id} />
    ${r}
    <p class="card-footer note">
      ${dt(o)}.
      ${s>0&&` Smaller groups have ${dt(s)}; a filter shows them.`}
      ${n.some(d=>d.cause.includes("*"))&&" A * stands for the parts that differ."}
      ${" "}<a href=${ae.list(t)}>List all</a>
    </p>
  `}function Xl({handler:e,destination:t}){return e?u`<${sn} name=${e} />`:u`<span class="muted">unknown, in <${R} value=${t} max=${140} /></span>`}function vs({summary:e,filter:t}){return Object.keys(t).length>0?u`<${Fe} title="No dead letter matches">
      <a href=${ae.groups()}>Show all groups</a>
    <//>`:!e||!Ia(e)?u`<${Fe} title="The host knows no dead letters">There may still be some.<//>`:u`<${Fe} title="No dead letters">
    Messages appear here if a handler rejects them, or if they run out of retries.
  <//>`}var Ba=50,_d={title:"Handler",kind:"name",cell:e=>u`<${Xl} ...${e} />`};function Va({filter:e,status:t,jobs:n,onAction:o}){let l=ll("v1/dead-letters/summary",e),{total:r,groups:s=[]}=l.data??{},a=e.group&&s[0],f={filter:e,needsTarget:s.some(g=>!g.handler)},d=e.group?"Group of dead letters":"List of dead letters",$=a?.cause?u`<${R} value=${a.cause} max=${200} />`:d,h=a&&u`${dt(r)} · <${Xl} ...${a} />`,_=[["Dead letters",ae.groups({...e,group:null})]];return u`
    <${Ct} title=${d} heading=${$} parents=${_} subtitle=${h}>
      ${r>0&&u`<${Xn} scope="all" selection=${f} onAction=${o} />`}
    <//>
    <${an} needs="operate" action="Scanning, redriving and discarding" />
    ${n}
    <${Ql} summary=${l.data} filter=${e} onAction=${o} />
    <section class="card" aria-label="List">
      <${Jl} filter=${e} link=${ae.list} status=${t} />
      <${vd}
        key=${ae.list(e)}
        filter=${e}
        summary=${l.data}
        onAction=${o}
      />
    </section>
  `}function vd({filter:e,summary:t,onAction:n}){let[o,l]=q([]),r=ll("v1/dead-letters",e,{limit:Ba,after:o.at(-1)}),{entries:s=[],next:a}=r.data??{},f=o.length*Ba,d=`${V(f+1)}\u2013${V(f+s.length)}`,$=s.length>0&&t?`${d} of ${V(t.total)}`:"";return u`
    <${_t} result=${r} what="the dead letters">${({entries:_,withheld:g})=>u`
    <${wd} entries=${_} withheld=${g} />
    ${_.length>0?u`<${bd} entries=${_} filter=${e} onAction=${n} />`:o.length>0?u`<p class="empty">The dead letters of this page are gone.</p>`:u`<${vs} summary=${t} filter=${e} />`}
  `}<//>
    <${nl}
      label="dead letters"
      text=${$}
      onPrevious=${o.length>0&&(()=>l(o.slice(0,-1)))}
      onNext=${a&&(()=>l([...o,a]))}
    />
  `}function wd({entries:e,withheld:t}){let n=Object.entries(t).filter(([r])=>e.every(s=>s.id!==r));if(n.length===0)return null;let[[o,l]]=n;return u`<${we} level="warning">
    <${R} value="This page omits ${dt(n.length)}, such as ${o}: ${l}" />
  <//>`}function bd({entries:e,filter:t,onAction:n}){let[o,l]=q([]),r=e.filter(g=>o.includes(g.id)),s=r.map(g=>g.id),a={filter:{...t,ids:s},needsTarget:r.some(g=>!g.subscription)},f=s.length===e.length,d=()=>l(f?[]:e.map(g=>g.id)),$=g=>l(s.includes(g)?s.filter(b=>b!==g):[...s,g]),_=[{title:"Selected",kind:"control check",cell:({id:g})=>u`<input
      type="checkbox"
      aria-label="Select ${g}"
      checked=${s.includes(g)}
      onChange=${()=>$(g)}
    />`},{title:"Id",kind:"main id",cell:({id:g})=>u`<a href=${ae.deadLetter(g,t)}><code>${g}</code></a>`},{title:"Rejected",cell:g=>u`<${tt} value=${g.rejected_at} />`},...t.group?[]:[_d],{title:"Redrives",kind:"number",cell:g=>u`<${Tt} value=${g.redrives} />`},{title:"Error",kind:"long",cell:g=>u`<${R} value=${g.error} max=${160} />`}];return u`
    <div class="selection">
      <label class="grow">
        <input
          type="checkbox"
          checked=${f}
          indeterminate=${s.length>0&&!f}
          onChange=${d}
        />
        Select this page
      </label>
      ${s.length>0&&u`<div class="actions">
          <${Xn}
            scope="${s.length} selected"
            selection=${a}
            onAction=${n}
          />
        </div>`}
    </div>
    <${Je}
      label="Dead letters"
      columns=${_}
      rows=${e}
      rowKey=${g=>g.id}
    />
  `}var yd=3;function Ua({onAction:e}){let{data:t=[],error:n}=Pe("v1/jobs",{load:Sd}),o=t.filter(l=>!fs.has(l.id));return u`
    ${n?.status!==0&&u`<${He} error=${n} title="Can't load the running jobs" />`}
    ${o.length>0&&u`<${Ee} title="Jobs">
        <ul class="rows">
          ${o.map(l=>u`<${xd} key=${l.id} job=${l} onAction=${e} />`)}
        </ul>
      <//>`}
  `}async function Sd(e,t=[]){let{jobs:n}=await It("v1/jobs",e),o=t.filter(l=>!l.dry_run&&n.every(r=>r.id!==l.id));return[...n,...o.slice(0,yd).map(l=>({...l,hasEnded:!0}))]}function xd({job:e,onAction:t}){let[{isCancelling:n,error:o},l]=q({}),{id:r,operation:s,dry_run:a,started_by:f,selected:d,finished:$,failures:h,hasEnded:_}=e,g=a?`Preview of a ${s}`:gt(s),b=d>0?`${V($)} of ${V(d)} done`:"running",C=_?"ended":b+(h>0?`, ${De(h,"failure")}`:""),T=()=>t({name:s,jobId:r}),L=()=>{l({isCancelling:!0}),ds(r).then(mn,y=>l({error:y}))};return u`<li>
    <div class="grow stack tight">
      <p><strong>${g}</strong> · ${C}</p>
      ${!_&&u`<${hs} label=${g} finished=${$} selected=${d} />`}
      <p class="note">Started by <${R} value=${f} max=${200} /></p>
      <${He} error=${o} title="Can't cancel it" />
    </div>
    <div class="actions">
      ${!a&&u`<${Z} kind="small" needs="operate" onClick=${T}>
          ${_?"Show result":"Show progress"}
        <//>`}
      ${!_&&u`<${Z} kind="small" needs="operate" isDisabled=${n} onClick=${L}>
          Cancel job
        <//>`}
    </div>
  </li>`}function za({page:e,query:t,status:n}){let[o,l]=q(null),r=Ca(t);ut(()=>()=>l(null),[t.toString()]);let s=d=>l({...d,filter:Ul(d.filter??{})}),a=u`<${Ua} onAction=${s} />`;return u`
    <${e?e==="list"?Va:Ha:Fa} id=${e} filter=${r} status=${n} jobs=${a} onAction=${s} />
    ${o&&u`<${Da} action=${o} status=${n} onClose=${()=>l(null)} />`}
  `}function ja(e){return e?.destinations.filter(n=>n.is_configured&&n.depth==null)?.map(n=>n.name)??[]}function Wa(e){let t=new Map;for(let{name:n,warnings:o=[]}of e)for(let l of o)t.set(l,[...t.get(l)??[],n]);return[...t].map(([n,o])=>`${o.join(", ")}: ${n}`)}function Ga(e,t){return e&&Object.hasOwn(e.subscriptions,t)?e.subscriptions[t]:null}function ws(e){return e.healthy&&e.condition==="running"}function qa(e){return e.condition==="paused"}function Ya({digest:e,component:t,compiling:n,problem:o}){return!(e||t||n||o)}var kd=[{title:"Handler",kind:"main",cell:({name:e})=>u`<${sn} name=${e} />`},{title:"State",cell:e=>u`<${bs} handler=${e} />`},{title:"Version",cell:({digest:e})=>e?u`<${nt} digest=${e} />`:"\u2013"},{title:"Problem or last error",kind:"long",cell:e=>u`<${Cd} ...${e} />`}];function Ka({status:{handlers:e}}){let t=s=>s.problem?2:s.canary_error||s.canary?1:0,n=e.toSorted((s,a)=>t(a)-t(s)),{rows:o,pager:l,search:r}=ql(n,"handlers",s=>[s.name,s.digest]);return u`
    <${Ct} title="Handlers">${e.length>0&&u`<${En} ...${r} />`}<//>
    <div class="card">
      ${o.length>0?u`<${Je}
              label="Handlers"
              columns=${kd}
              rows=${o}
              rowKey=${s=>s.name}
            />`:e.length>0?u`<${Fe} title="No handler matches" />`:u`<${Fe} title="No handlers">
                The operator adds them to the configuration file.
              <//>`}
      ${l}
    </div>
  `}function bs({handler:e}){let[t,n]=Td(e);return u`<${Ft} level=${t}>${n}<//>`}function Td(e){return e.problem?["error","has a problem"]:e.compiling?["info","compiling"]:e.canary?["info",`canary at ${e.canary.percent}%`]:e.canary_error?["warning","canary rolled back"]:Ya(e)?["warning","no version yet"]:["info","loaded"]}function Cd({problem:e,canary_error:t,last_error:n}){let o=e??t;return o?u`<${R} value=${o} max=${200} />`:n?u`<${R} value=${n.detail} max=${200} />
    <div class="secondary"><${tt} value=${n.at} /></div>`:u`<span class="muted">none</span>`}var Ed=1e3,Ja=200,Md=2e3,Ad=5,Ld=[{title:"Error",kind:"main long",cell:e=>u`<${R} value=${e.detail} max=${600} />`},{title:"Fault",cell:e=>u`<${R} value=${e.fault} />`},{title:"Times",kind:"number",cell:e=>u`<${Tt} value=${e.times} />`},{title:"Last",cell:e=>u`<${tt} value=${e.at} />`}];function Qa({handler:{name:e,last_error:t}}){let n=`${kn(e)}/logs`,o=Pe(n,{load:(r,s)=>Pd(n,r,s)}),l=Dd(o.data?.lines??[],t);return u`
    ${l.length>0&&u`<${Ee} title="Last errors">
        <${Je}
          label="Last errors"
          columns=${Ld}
          rows=${l}
          rowKey=${r=>r.detail}
        />
      <//>`}
    <${Nd} name=${e} log=${o} />
  `}async function Pd(e,t,n={lines:[],total:0}){let o=await It(kt(e,{after:n.next}),t);if(o.lines.length===0)return{...n,next:o.next};let l=`${De(o.skipped,"line")} skipped: too many to show`,s=[...o.skipped>0?[{at:o.lines[0].at,level:"warn",text:l}]:[],...o.lines].map((f,d)=>({...f,key:n.total+d}));return{lines:[...n.lines,...s].slice(-Ed),next:o.next,total:n.total+s.length}}function Dd(e,t){let n=new Map;for(let{fault:o,text:l,at:r}of e.filter(s=>s.fault))n.set(l,{fault:o,detail:l,at:r,times:(n.get(l)?.times??0)+1});return t&&!(n.get(t.detail)?.times>t.times)&&n.set(t.detail,t),[...n.values()].sort((o,l)=>l.at.localeCompare(o.at)).slice(0,Ad)}function Nd({name:e,log:t}){let[n,o]=q(""),[l,r]=q(null),a=u`
    <${En} label="Search logs" value=${n} onInput=${o} />
    <${Z} kind="small" onClick=${()=>r(l?null:t.data?.lines)}>${l?"Follow":"Stop following"}<//>
  `;return u`<${Ee} title="Logs" tools=${a}>
    <${_t} result=${t} what="the logs">
      ${({lines:f})=>u`<${Od} lines=${l??f} query=${n} />`}
    <//>
    <div class="card-footer">
      <${ot} text=${Bt("logs",{handler:e,follow:!0})} />
    </div>
  <//>`}function Od({lines:e,query:t}){let n=ft(),o=ft(!0),l=Wn(()=>{let s=t.toLowerCase(),a=({level:f,text:d,version:$,message_id:h,host:_})=>[f,d,$,h,_].some(g=>g?.toLowerCase().includes(s));return e.filter(a).slice(-Ja).map(f=>u`<${Rd} key=${f.key} line=${f} />`)},[e,t]);et(()=>{o.current&&n.current?.scrollTo(0,n.current.scrollHeight)},[l]);let r=({target:s})=>{o.current=s.scrollHeight-s.scrollTop-s.clientHeight<8};return e.length===0?u`<${Fe} title="No lines yet">New ones take a second or two.<//>`:l.length===0?u`<${Fe} title="No line matches" />`:u`<div
    class="log"
    ref=${n}
    onScroll=${r}
    tabindex="0"
    role="log"
    aria-live="off"
    aria-label="Log lines"
  >
    ${l.length===Ja&&u`<p class="muted">The search also finds earlier lines.</p>`}
    ${l}
  </div>`}function Rd({line:{at:e,level:t,text:n,fault:o,context:l,version:r,message_id:s,host:a,backtrace:f=[]}}){let $=[(o?`handler failed (${o}): `:l?`${l}: `:"")+n,...f.map(_=>`    ${_}`)].join(`
`),h=[a,s&&`message ${s}`].filter(Boolean).join(", ");return u`<div class="line" data-level=${t} title=${h}>
    <${tt} value=${e} />
    <span class="level">${t}</span>
    <span class="muted">${Yn(r??"")}</span>
    <span class="text"><${R} value=${$} max=${Md} /></span>
  </div>`}var Id="uplot",Hd="u-hz",Fd="u-vt",Bd="u-title",Vd="u-wrap",Ud="u-under",zd="u-over",jd="u-axis",no="u-off",Wd="u-select",Gd="u-cursor-x",qd="u-cursor-y",Yd="u-cursor-pt",Kd="u-legend",Jd="u-live",Qd="u-inline",Zd="u-series",Xd="u-marker",Za="u-label",ep="u-value",sl="width",il="height";var Xa="bottom",Eo="left",ys="right",Fs="#000",ec=Fs+"0",Ss="mousemove",tc="mousedown",xs="mouseup",nc="mouseenter",oc="mouseleave",lc="dblclick",tp="resize",np="scroll",rc="change",lr="dppxchange",Bs="--",Oo=typeof window<"u",Ms=Oo?document:null,Ao=Oo?window:null,op=Oo?navigator:null,fe,er;function As(){let e=devicePixelRatio;fe!=e&&(fe=e,er&&Ps(rc,er,As),er=matchMedia(`(min-resolution: ${fe-.001}dppx) and (max-resolution: ${fe+.001}dppx)`),oo(rc,er,As),Ao.dispatchEvent(new CustomEvent(lr)))}function Et(e,t){if(t!=null){let n=e.classList;!n.contains(t)&&n.add(t)}}function Ls(e,t){let n=e.classList;n.contains(t)&&n.remove(t)}function xe(e,t,n){e.style[t]=n+"px"}function Kt(e,t,n,o){let l=Ms.createElement(e);return t!=null&&Et(l,t),n?.insertBefore(l,o),l}function Ut(e,t){return Kt("div",e,t)}var sc=new WeakMap;function cn(e,t,n,o,l){let r="translate("+t+"px,"+n+"px)",s=sc.get(e);r!=s&&(e.style.transform=r,sc.set(e,r),t<0||n<0||t>o||n>l?Et(e,no):Ls(e,no))}var ic=new WeakMap;function ac(e,t,n){let o=t+n,l=ic.get(e);o!=l&&(ic.set(e,o),e.style.background=t,e.style.borderColor=n)}var cc=new WeakMap;function uc(e,t,n,o){let l=t+""+n,r=cc.get(e);l!=r&&(cc.set(e,l),e.style.height=n+"px",e.style.width=t+"px",e.style.marginLeft=o?-t/2+"px":0,e.style.marginTop=o?-n/2+"px":0)}var Vs={passive:!0},lp={...Vs,capture:!0};function oo(e,t,n,o){t.addEventListener(e,n,o?lp:Vs)}function Ps(e,t,n,o){t.removeEventListener(e,n,Vs)}Oo&&As();function Jt(e,t,n,o){let l;n=n||0,o=o||t.length-1;let r=o<=2147483647;for(;o-n>1;)l=r?n+o>>1:Mt((n+o)/2),t[l]<e?n=l:o=l;return e-t[n]<=t[o]-e?n:o}function Hc(e){return(n,o,l)=>{let r=-1,s=-1;for(let a=o;a<=l;a++)if(e(n[a])){r=a;break}for(let a=l;a>=o;a--)if(e(n[a])){s=a;break}return[r,s]}}var Fc=e=>e!=null,Bc=e=>e!=null&&e>0,ir=Hc(Fc),rp=Hc(Bc);function sp(e,t,n,o=0,l=!1){let r=l?rp:ir,s=l?Bc:Fc;[t,n]=r(e,t,n);let a=e[t],f=e[t];if(t>-1)if(o==1)a=e[t],f=e[n];else if(o==-1)a=e[n],f=e[t];else for(let d=t;d<=n;d++){let $=e[d];s($)&&($<a?a=$:$>f&&(f=$))}return[a??ge,f??-ge]}function ar(e,t,n,o){let l=pc(e),r=pc(t);e==t&&(l==-1?(e*=n,t/=n):(e/=n,t*=n));let s=n==10?$n:Vc,a=l==1?Mt:zt,f=r==1?zt:Mt,d=a(s(Ve(e))),$=f(s(Ve(t))),h=Lo(n,d),_=Lo(n,$);return n==10&&(d<0&&(h=_e(h,-d)),$<0&&(_=_e(_,-$))),o||n==2?(e=h*l,t=_*r):(e=Wc(e,h),t=cr(t,_)),[e,t]}function Us(e,t,n,o){let l=ar(e,t,n,o);return e==0&&(l[0]=0),t==0&&(l[1]=0),l}var zs=.1,fc={mode:3,pad:zs},cl={pad:0,soft:null,mode:0},ip={min:cl,max:cl};function rr(e,t,n,o){return ur(n)?dc(e,t,n):(cl.pad=n,cl.soft=o?0:null,cl.mode=o?3:0,dc(e,t,ip))}function ce(e,t){return e??t}function ap(e,t,n){for(t=ce(t,0),n=ce(n,e.length-1);t<=n;){if(e[t]!=null)return!0;t++}return!1}function dc(e,t,n){let o=n.min,l=n.max,r=ce(o.pad,0),s=ce(l.pad,0),a=ce(o.hard,-ge),f=ce(l.hard,ge),d=ce(o.soft,ge),$=ce(l.soft,-ge),h=ce(o.mode,0),_=ce(l.mode,0),g=t-e,b=$n(g),C=pt(Ve(e),Ve(t)),T=$n(C),L=Ve(T-b);(g<1e-24||L>10)&&(g=0,(e==0||t==0)&&(g=1e-24,h==2&&d!=ge&&(r=0),_==2&&$!=-ge&&(s=0)));let y=g||C||1e3,A=$n(y),x=Lo(10,Mt(A)),Q=y*(g==0?e==0?.1:1:r),I=_e(Wc(e-Q,x/10),24),X=e>=d&&(h==1||h==3&&I<=d||h==2&&I>=d)?d:ge,W=pt(a,I<X&&e>=X?X:Qt(X,I)),te=y*(g==0?t==0?.1:1:s),j=_e(cr(t+te,x/10),24),M=t<=$&&(_==1||_==3&&j>=$||_==2&&j<=$)?$:-ge,G=Qt(f,j>M&&t<=M?M:pt(M,j));return W==G&&W==0&&(G=100),[W,G]}var cp=new Intl.NumberFormat(Oo?op.language:"en-US"),js=e=>cp.format(e),At=Math,or=At.PI,Ve=At.abs,Mt=At.floor,Be=At.round,zt=At.ceil,Qt=At.min,pt=At.max,Lo=At.pow,pc=At.sign,$n=At.log10,Vc=At.log2,up=(e,t=1)=>At.sinh(e)*t,ks=(e,t=1)=>At.asinh(e/t),ge=1/0;function mc(e){return($n((e^e>>31)-(e>>31))|0)+1}function Ds(e,t,n){return Qt(pt(e,t),n)}function Uc(e){return typeof e=="function"}function le(e){return Uc(e)?e:()=>e}var fp=()=>{},zc=e=>e,jc=(e,t)=>t,dp=e=>null,hc=e=>!0,$c=(e,t)=>e==t,pp=/\.\d*?(?=9{6,}|0{6,})/gm,lo=e=>{if(qc(e)||An.has(e))return e;let t=`${e}`,n=t.match(pp);if(n==null)return e;let o=n[0].length-1;if(t.indexOf("e-")!=-1){let[l,r]=t.split("e");return+`${lo(l)}e${r}`}return _e(e,o)};function eo(e,t){return lo(_e(lo(e/t))*t)}function cr(e,t){return lo(zt(lo(e/t))*t)}function Wc(e,t){return lo(Mt(lo(e/t))*t)}function _e(e,t=0){if(qc(e))return e;let n=10**t,o=e*n*(1+Number.EPSILON);return Be(o)/n}var An=new Map;function Gc(e){return((""+e).split(".")[1]||"").length}function fl(e,t,n,o){let l=[],r=o.map(Gc);for(let s=t;s<n;s++){let a=Ve(s),f=_e(Lo(e,s),a);for(let d=0;d<o.length;d++){let $=e==10?+`${o[d]}e${s}`:o[d]*f,h=(s>=0?0:a)+(s>=r[d]?0:r[d]),_=e==10?$:_e($,h);l.push(_),An.set(_,h)}}return l}var ul={},Ws=[],Po=[null,null],Mn=Array.isArray,qc=Number.isInteger,mp=e=>e===void 0;function gc(e){return typeof e=="string"}function ur(e){let t=!1;if(e!=null){let n=e.constructor;t=n==null||n==Object}return t}function hp(e){return e!=null&&typeof e=="object"}var $p=Object.getPrototypeOf(Uint8Array),Yc="__proto__";function Do(e,t=ur){let n;if(Mn(e)){let o=e.find(l=>l!=null);if(Mn(o)||t(o)){n=Array(e.length);for(let l=0;l<e.length;l++)n[l]=Do(e[l],t)}else n=e.slice()}else if(e instanceof $p)n=e.slice();else if(t(e)){n={};for(let o in e)o!=Yc&&(n[o]=Do(e[o],t))}else n=e;return n}function Oe(e){let t=arguments;for(let n=1;n<t.length;n++){let o=t[n];for(let l in o)l!=Yc&&(ur(e[l])?Oe(e[l],Do(o[l])):e[l]=Do(o[l]))}return e}var gp=0,_p=1,vp=2;function wp(e,t,n){for(let o=0,l,r=-1;o<t.length;o++){let s=t[o];if(s>r){for(l=s-1;l>=0&&e[l]==null;)e[l--]=null;for(l=s+1;l<n&&e[l]==null;)e[r=l++]=null}}}function bp(e,t){if(xp(e)){let s=e[0].slice();for(let a=1;a<e.length;a++)s.push(...e[a].slice(1));return kp(s[0])||(s=Sp(s)),s}let n=new Set;for(let s=0;s<e.length;s++){let f=e[s][0],d=f.length;for(let $=0;$<d;$++)n.add(f[$])}let o=[Array.from(n).sort((s,a)=>s-a)],l=o[0].length,r=new Map;for(let s=0;s<l;s++)r.set(o[0][s],s);for(let s=0;s<e.length;s++){let a=e[s],f=a[0];for(let d=1;d<a.length;d++){let $=a[d],h=Array(l).fill(void 0),_=t?t[s][d]:_p,g=[];for(let b=0;b<$.length;b++){let C=$[b],T=r.get(f[b]);C===null?_!=gp&&(h[T]=C,_==vp&&g.push(T)):h[T]=C}wp(h,g,l),o.push(h)}}return o}var yp=typeof queueMicrotask>"u"?e=>Promise.resolve().then(e):queueMicrotask;function Sp(e){let t=e[0],n=t.length,o=Array(n);for(let r=0;r<o.length;r++)o[r]=r;o.sort((r,s)=>t[r]-t[s]);let l=[];for(let r=0;r<e.length;r++){let s=e[r],a=Array(n);for(let f=0;f<n;f++)a[f]=s[o[f]];l.push(a)}return l}function xp(e){let t=e[0][0],n=t.length;for(let o=1;o<e.length;o++){let l=e[o][0];if(l.length!=n)return!1;if(l!=t){for(let r=0;r<n;r++)if(l[r]!=t[r])return!1}}return!0}function kp(e,t=100){let n=e.length;if(n<=1)return!0;let o=0,l=n-1;for(;o<=l&&e[o]==null;)o++;for(;l>=o&&e[l]==null;)l--;if(l<=o)return!0;let r=pt(1,Mt((l-o+1)/t));for(let s=e[o],a=o+r;a<=l;a+=r){let f=e[a];if(f!=null){if(f<=s)return!1;s=f}}return!0}var Kc=["January","February","March","April","May","June","July","August","September","October","November","December"],Jc=["Sunday","Monday","Tuesday","Wednesday","Thursday","Friday","Saturday"];function Qc(e){return e.slice(0,3)}var Tp=Jc.map(Qc),Cp=Kc.map(Qc),Ep={MMMM:Kc,MMM:Cp,WWWW:Jc,WWW:Tp};function rl(e){return(e<10?"0":"")+e}function Mp(e){return(e<10?"00":e<100?"0":"")+e}var Ap={YYYY:e=>e.getFullYear(),YY:e=>(e.getFullYear()+"").slice(2),MMMM:(e,t)=>t.MMMM[e.getMonth()],MMM:(e,t)=>t.MMM[e.getMonth()],MM:e=>rl(e.getMonth()+1),M:e=>e.getMonth()+1,DD:e=>rl(e.getDate()),D:e=>e.getDate(),WWWW:(e,t)=>t.WWWW[e.getDay()],WWW:(e,t)=>t.WWW[e.getDay()],HH:e=>rl(e.getHours()),H:e=>e.getHours(),h:e=>{let t=e.getHours();return t==0?12:t>12?t-12:t},AA:e=>e.getHours()>=12?"PM":"AM",aa:e=>e.getHours()>=12?"pm":"am",a:e=>e.getHours()>=12?"p":"a",mm:e=>rl(e.getMinutes()),m:e=>e.getMinutes(),ss:e=>rl(e.getSeconds()),s:e=>e.getSeconds(),fff:e=>Mp(e.getMilliseconds())};function Gs(e,t){t=t||Ep;let n=[],o=/\{([a-z]+)\}|[^{]+/gi,l;for(;l=o.exec(e);)n.push(l[0][0]=="{"?Ap[l[1]]:l[0]);return r=>{let s="";for(let a=0;a<n.length;a++)s+=typeof n[a]=="string"?n[a]:n[a](r,t);return s}}var Lp=new Intl.DateTimeFormat().resolvedOptions().timeZone;function Pp(e,t){let n;return t=="UTC"||t=="Etc/UTC"?n=new Date(+e+e.getTimezoneOffset()*6e4):t==Lp?n=e:(n=new Date(e.toLocaleString("en-US",{timeZone:t})),n.setMilliseconds(e.getMilliseconds())),n}var Zc=e=>e%1==0,sr=[1,2,2.5,5],Dp=fl(10,-32,0,sr),Xc=fl(10,0,32,sr),Np=Xc.filter(Zc),to=Dp.concat(Xc),qs=`
`,eu="{YYYY}",_c=qs+eu,tu="{M}/{D}",al=qs+tu,tr=al+"/{YY}",nu="{aa}",Op="{h}:{mm}",Mo=Op+nu,vc=qs+Mo,wc=":{ss}",pe=null;function ou(e){let t=e*1e3,n=t*60,o=n*60,l=o*24,r=l*30,s=l*365,f=(e==1?fl(10,0,3,sr).filter(Zc):fl(10,-3,0,sr)).concat([t,t*5,t*10,t*15,t*30,n,n*5,n*10,n*15,n*30,o,o*2,o*3,o*4,o*6,o*8,o*12,l,l*2,l*3,l*4,l*5,l*6,l*7,l*8,l*9,l*10,l*15,r,r*2,r*3,r*4,r*6,s,s*2,s*5,s*10,s*25,s*50,s*100]),d=[[s,eu,pe,pe,pe,pe,pe,pe,1],[l*28,"{MMM}",_c,pe,pe,pe,pe,pe,1],[l,tu,_c,pe,pe,pe,pe,pe,1],[o,"{h}"+nu,tr,pe,al,pe,pe,pe,1],[n,Mo,tr,pe,al,pe,pe,pe,1],[t,wc,tr+" "+Mo,pe,al+" "+Mo,pe,vc,pe,1],[e,wc+".{fff}",tr+" "+Mo,pe,al+" "+Mo,pe,vc,pe,1]];function $(h){return(_,g,b,C,T,L)=>{let y=[],A=T>=s,x=T>=r&&T<s,Q=h(b),I=_e(Q*e,3),X=Ts(Q.getFullYear(),A?0:Q.getMonth(),x||A?1:Q.getDate()),W=_e(X*e,3);if(x||A){let te=x?T/r:0,j=A?T/s:0,M=I==W?I:_e(Ts(X.getFullYear()+j,X.getMonth()+te,1)*e,3),G=new Date(Be(M/e)),D=G.getFullYear(),K=G.getMonth();for(let z=0;M<=C;z++){let re=Ts(D+j*z,K+te*z,1),U=re-h(_e(re*e,3));M=_e((+re+U)*e,3),M<=C&&y.push(M)}}else{let te=T>=l?l:T,j=Mt(b)-Mt(I),M=W+j+cr(I-W,te);y.push(M);let G=h(M),D=G.getHours()+G.getMinutes()/n+G.getSeconds()/o,K=T/o,z=_.axes[g]._space,re=L/z;for(;M=_e(M+T,e==1?0:3),!(M>C);)if(K>1){let U=Mt(_e(D+K,6))%24,se=h(M).getHours()-U;se>1&&(se=-1),M-=se*o,D=(D+K)%24;let me=y[y.length-1];_e((M-me)/T,3)*re>=.7&&y.push(M)}else y.push(M)}return y}}return[f,d,$]}var[Rp,Ip,Hp]=ou(1),[Fp,Bp,Vp]=ou(.001);fl(2,-53,53,[1]);function bc(e,t){return e.map(n=>n.map((o,l)=>l==0||l==8||o==null?o:t(l==1||n[8]==0?o:n[1]+o)))}function yc(e,t){return(n,o,l,r,s)=>{let a=t.find(b=>s>=b[0])||t[t.length-1],f,d,$,h,_,g;return o.map(b=>{let C=e(b),T=C.getFullYear(),L=C.getMonth(),y=C.getDate(),A=C.getHours(),x=C.getMinutes(),Q=C.getSeconds(),I=T!=f&&a[2]||L!=d&&a[3]||y!=$&&a[4]||A!=h&&a[5]||x!=_&&a[6]||Q!=g&&a[7]||a[1];return f=T,d=L,$=y,h=A,_=x,g=Q,I(C)})}}function Up(e,t){let n=Gs(t);return(o,l,r,s,a)=>l.map(f=>n(e(f)))}function Ts(e,t,n){return new Date(e,t,n)}function Sc(e,t){return t(e)}var zp="{YYYY}-{MM}-{DD} {h}:{mm}{aa}";function xc(e,t){return(n,o,l,r)=>r==null?Bs:t(e(o))}function jp(e,t){let n=e.series[t];return n.width?n.stroke(e,t):n.points.width?n.points.stroke(e,t):null}function Wp(e,t){return e.series[t].fill(e,t)}var Gp={show:!0,live:!0,isolate:!1,mount:fp,markers:{show:!0,width:2,stroke:jp,fill:Wp,dash:"solid"},idx:null,idxs:null,values:[]};function qp(e,t){let n=e.cursor.points,o=Ut(),l=n.size(e,t);xe(o,sl,l),xe(o,il,l);let r=l/-2;xe(o,"marginLeft",r),xe(o,"marginTop",r);let s=n.width(e,t,l);return s&&xe(o,"borderWidth",s),o}function Yp(e,t){let n=e.series[t].points;return n._fill||n._stroke}function Kp(e,t){let n=e.series[t].points;return n._stroke||n._fill}function Jp(e,t){return e.series[t].points.size}var Cs=[0,0];function Qp(e,t,n){return Cs[0]=t,Cs[1]=n,Cs}function nr(e,t,n,o=!0){return l=>{l.button==0&&(!o||l.target==t)&&n(l)}}function Es(e,t,n,o=!0){return l=>{(!o||l.target==t)&&n(l)}}var Zp={show:!0,x:!0,y:!0,lock:!1,move:Qp,points:{one:!1,show:qp,size:Jp,width:0,stroke:Kp,fill:Yp},bind:{mousedown:nr,mouseup:nr,click:nr,dblclick:nr,mousemove:Es,mouseleave:Es,mouseenter:Es},drag:{setScale:!0,x:!0,y:!1,dist:0,uni:null,click:(e,t)=>{t.stopPropagation(),t.stopImmediatePropagation()},_x:!1,_y:!1},focus:{dist:(e,t,n,o,l)=>o-l,prox:-1,bias:0},hover:{skip:[void 0],prox:null,bias:0},left:-10,top:-10,idx:null,dataIdx:null,idxs:null,event:null},lu={show:!0,stroke:"rgba(0,0,0,0.07)",width:2},Ys=Oe({},lu,{filter:jc}),ru=Oe({},Ys,{size:10}),su=Oe({},lu,{show:!1}),Ks='12px system-ui, -apple-system, "Segoe UI", Roboto, "Helvetica Neue", Arial, "Noto Sans", sans-serif, "Apple Color Emoji", "Segoe UI Emoji", "Segoe UI Symbol", "Noto Color Emoji"',iu="bold "+Ks,au=1.5,kc={show:!0,scale:"x",stroke:Fs,space:50,gap:5,alignTo:1,size:50,labelGap:0,labelSize:30,labelFont:iu,side:2,grid:Ys,ticks:ru,border:su,font:Ks,lineGap:au,rotate:0},Xp="Value",em="Time",Tc={show:!0,scale:"x",auto:!1,sorted:1,min:ge,max:-ge,idxs:[]};function tm(e,t,n,o,l){return t.map(r=>r==null?"":js(r))}function nm(e,t,n,o,l,r,s){let a=[],f=An.get(l)||0;n=s?n:_e(cr(n,l),f);for(let d=n;d<=o;d=_e(d+l,f))a.push(Object.is(d,-0)?0:d);return a}function Ns(e,t,n,o,l,r,s){let a=[],f=e.scales[e.axes[t].scale].log,d=f==10?$n:Vc,$=Mt(d(n));l=Lo(f,$),f==10&&(l=to[Jt(l,to)]);let h=n,_=l*f;f==10&&(_=to[Jt(_,to)]);do a.push(h),h=h+l,f==10&&!An.has(h)&&(h=_e(h,An.get(l))),h>=_&&(l=h,_=l*f,f==10&&(_=to[Jt(_,to)]));while(h<=o);return a}function om(e,t,n,o,l,r,s){let f=e.scales[e.axes[t].scale].asinh,d=o>f?Ns(e,t,pt(f,n),o,l):[f],$=o>=0&&n<=0?[0]:[];return(n<-f?Ns(e,t,pt(f,-o),-n,l):[f]).reverse().map(_=>-_).concat($,d)}var cu=/./,lm=/[12357]/,rm=/[125]/,Cc=/1/,Os=(e,t,n,o)=>e.map((l,r)=>t==4&&l==0||r%o==0&&n.test(l.toExponential()[l<0?1:0])?l:null);function sm(e,t,n,o,l){let r=e.axes[n],s=r.scale,a=e.scales[s],f=e.valToPos,d=r._space,$=f(10,s),h=f(9,s)-$>=d?cu:f(7,s)-$>=d?lm:f(5,s)-$>=d?rm:Cc;if(h==Cc){let _=Ve(f(1,s)-$);if(_<d)return Os(t.slice().reverse(),a.distr,h,zt(d/_)).reverse()}return Os(t,a.distr,h,1)}function im(e,t,n,o,l){let r=e.axes[n],s=r.scale,a=r._space,f=e.valToPos,d=Ve(f(1,s)-f(2,s));return d<a?Os(t.slice().reverse(),3,cu,zt(a/d)).reverse():t}function am(e,t,n,o){return o==null?Bs:t==null?"":js(t)}var Ec={show:!0,scale:"y",stroke:Fs,space:30,gap:5,alignTo:1,size:50,labelGap:0,labelSize:30,labelFont:iu,side:3,grid:Ys,ticks:ru,border:su,font:Ks,lineGap:au,rotate:0};function cm(e,t){let n=3+(e||1)*2;return _e(n*t,3)}function um(e,t){let{scale:n,idxs:o}=e.series[0],l=e._data[0],r=e.valToPos(l[o[0]],n,!0),s=e.valToPos(l[o[1]],n,!0),a=Ve(s-r),f=e.series[t],d=a/(f.points.space*fe);return o[1]-o[0]<=d}var Mc={scale:null,auto:!0,sorted:0,min:ge,max:-ge},uu=(e,t,n,o,l)=>l,Ac={show:!0,auto:!0,sorted:0,gaps:uu,alpha:1,facets:[Oe({},Mc,{scale:"x"}),Oe({},Mc,{scale:"y"})]},Lc={scale:"y",auto:!0,sorted:0,show:!0,spanGaps:!1,gaps:uu,alpha:1,points:{show:um,filter:null},values:null,min:ge,max:-ge,idxs:[],path:null,clip:null};function fm(e,t,n,o,l){return n/10}var fu={time:!0,auto:!0,distr:1,log:10,asinh:1,min:null,max:null,dir:1,ori:0},dm=Oe({},fu,{time:!1,ori:1}),Pc={};function du(e,t){let n=Pc[e];return n||(n={key:e,plots:[],sub(o){n.plots.push(o)},unsub(o){n.plots=n.plots.filter(l=>l!=o)},pub(o,l,r,s,a,f,d){for(let $=0;$<n.plots.length;$++)n.plots[$]!=l&&n.plots[$].pub(o,l,r,s,a,f,d)}},e!=null&&(Pc[e]=n)),n}var No=1,Rs=2;function ro(e,t,n){let o=e.mode,l=e.series[t],r=o==2?e._data[t]:e._data,s=e.scales,a=e.bbox,f=r[0],d=o==2?r[1]:r[t],$=o==2?s[l.facets[0].scale]:s[e.series[0].scale],h=o==2?s[l.facets[1].scale]:s[l.scale],_=a.left,g=a.top,b=a.width,C=a.height,T=e.valToPosH,L=e.valToPosV;return $.ori==0?n(l,f,d,$,h,T,L,_,g,b,C,dr,Ro,mr,mu,$u):n(l,f,d,$,h,L,T,g,_,C,b,pr,Io,Zs,hu,gu)}function Js(e,t){let n=0,o=0,l=ce(e.bands,Ws);for(let r=0;r<l.length;r++){let s=l[r];s.series[0]==t?n=s.dir:s.series[1]==t&&(s.dir==1?o|=1:o|=2)}return[n,o==1?-1:o==2?1:o==3?2:0]}function pm(e,t,n,o,l){let r=e.mode,s=e.series[t],a=r==2?s.facets[1].scale:s.scale,f=e.scales[a];return l==-1?f.min:l==1?f.max:f.distr==3?f.dir==1?f.min:f.max:0}function gn(e,t,n,o,l,r){return ro(e,t,(s,a,f,d,$,h,_,g,b,C,T)=>{let L=s.pxRound,y=d.dir*(d.ori==0?1:-1),A=d.ori==0?Ro:Io,x,Q;y==1?(x=n,Q=o):(x=o,Q=n);let I=L(h(a[x],d,C,g)),X=L(_(f[x],$,T,b)),W=L(h(a[Q],d,C,g)),te=L(_(r==1?$.max:$.min,$,T,b)),j=new Path2D(l);return A(j,W,te),A(j,I,te),A(j,I,X),j})}function fr(e,t,n,o,l,r){let s=null;if(e.length>0){s=new Path2D;let a=t==0?mr:Zs,f=n;for(let h=0;h<e.length;h++){let _=e[h];if(_[1]>_[0]){let g=_[0]-f;g>0&&a(s,f,o,g,o+r),f=_[1]}}let d=n+l-f,$=10;d>0&&a(s,f,o-$/2,d,o+r+$)}return s}function mm(e,t,n){let o=e[e.length-1];o&&o[0]==t?o[1]=n:e.push([t,n])}function Qs(e,t,n,o,l,r,s){let a=[],f=e.length;for(let d=l==1?n:o;d>=n&&d<=o;d+=l)if(t[d]===null){let h=d,_=d;if(l==1)for(;++d<=o&&t[d]===null;)_=d;else for(;--d>=n&&t[d]===null;)_=d;let g=r(e[h]),b=_==h?g:r(e[_]),C=h-l;g=s<=0&&C>=0&&C<f?r(e[C]):g;let L=_+l;b=s>=0&&L>=0&&L<f?r(e[L]):b,b>=g&&a.push([g,b])}return a}function Dc(e){return e==0?zc:e==1?Be:t=>eo(t,e)}function pu(e){let t=e==0?dr:pr,n=e==0?(l,r,s,a,f,d)=>{l.arcTo(r,s,a,f,d)}:(l,r,s,a,f,d)=>{l.arcTo(s,r,f,a,d)},o=e==0?(l,r,s,a,f)=>{l.rect(r,s,a,f)}:(l,r,s,a,f)=>{l.rect(s,r,f,a)};return(l,r,s,a,f,d=0,$=0)=>{d==0&&$==0?o(l,r,s,a,f):(d=Qt(d,a/2,f/2),$=Qt($,a/2,f/2),t(l,r+d,s),n(l,r+a,s,r+a,s+f,d),n(l,r+a,s+f,r,s+f,$),n(l,r,s+f,r,s,$),n(l,r,s,r+a,s,d),l.closePath())}}var dr=(e,t,n)=>{e.moveTo(t,n)},pr=(e,t,n)=>{e.moveTo(n,t)},Ro=(e,t,n)=>{e.lineTo(t,n)},Io=(e,t,n)=>{e.lineTo(n,t)},mr=pu(0),Zs=pu(1),mu=(e,t,n,o,l,r)=>{e.arc(t,n,o,l,r)},hu=(e,t,n,o,l,r)=>{e.arc(n,t,o,l,r)},$u=(e,t,n,o,l,r,s)=>{e.bezierCurveTo(t,n,o,l,r,s)},gu=(e,t,n,o,l,r,s)=>{e.bezierCurveTo(n,t,l,o,s,r)};function _u(e){return(t,n,o,l,r)=>ro(t,n,(s,a,f,d,$,h,_,g,b,C,T)=>{let{pxRound:L,points:y}=s,A,x;d.ori==0?(A=dr,x=mu):(A=pr,x=hu);let Q=_e(y.width*fe,3),I=(y.size-y.width)/2*fe,X=_e(I*2,3),W=new Path2D,te=new Path2D,{left:j,top:M,width:G,height:D}=t.bbox;mr(te,j-X,M-X,G+X*2,D+X*2);let K=z=>{if(f[z]!=null){let re=L(h(a[z],d,C,g)),U=L(_(f[z],$,T,b));A(W,re+I,U),x(W,re,U,I,0,or*2)}};if(r)r.forEach(K);else for(let z=o;z<=l;z++)K(z);return{stroke:Q>0?W:null,fill:W,clip:te,flags:No|Rs}})}function vu(e){return(t,n,o,l,r,s)=>{o!=l&&(r!=o&&s!=o&&e(t,n,o),r!=l&&s!=l&&e(t,n,l),e(t,n,s))}}var hm=vu(Ro),$m=vu(Io);function wu(e){let t=ce(e?.alignGaps,0);return(n,o,l,r)=>ro(n,o,(s,a,f,d,$,h,_,g,b,C,T)=>{[l,r]=ir(f,l,r);let L=s.pxRound,y=D=>L(h(D,d,C,g)),A=D=>L(_(D,$,T,b)),x,Q;d.ori==0?(x=Ro,Q=hm):(x=Io,Q=$m);let I=d.dir*(d.ori==0?1:-1),X={stroke:new Path2D,fill:null,clip:null,band:null,gaps:null,flags:No},W=X.stroke,te=!1;if(r-l>=C*4){let D=F=>n.posToVal(F,d.key,!0),K=null,z=null,re,U,mt,ke=y(a[I==1?l:r]),se=y(a[l]),me=y(a[r]),ne=D(I==1?se+1:me-1);for(let F=I==1?l:r;F>=l&&F<=r;F+=I){let Re=a[F],Te=(I==1?Re<ne:Re>ne)?ke:y(Re),de=f[F];Te==ke?de!=null?(U=de,K==null?(x(W,Te,A(U)),re=K=z=U):U<K?K=U:U>z&&(z=U)):de===null&&(te=!0):(K!=null&&Q(W,ke,A(K),A(z),A(re),A(U)),de!=null?(U=de,x(W,Te,A(U)),K=z=re=U):(K=z=null,de===null&&(te=!0)),ke=Te,ne=D(ke+I))}K!=null&&K!=z&&mt!=ke&&Q(W,ke,A(K),A(z),A(re),A(U))}else for(let D=I==1?l:r;D>=l&&D<=r;D+=I){let K=f[D];K===null?te=!0:K!=null&&x(W,y(a[D]),A(K))}let[M,G]=Js(n,o);if(s.fill!=null||M!=0){let D=X.fill=new Path2D(W),K=s.fillTo(n,o,s.min,s.max,M),z=A(K),re=y(a[l]),U=y(a[r]);I==-1&&([U,re]=[re,U]),x(D,U,z),x(D,re,z)}if(!s.spanGaps){let D=[];te&&D.push(...Qs(a,f,l,r,I,y,t)),X.gaps=D=s.gaps(n,o,l,r,D),X.clip=fr(D,d.ori,g,b,C,T)}return G!=0&&(X.band=G==2?[gn(n,o,l,r,W,-1),gn(n,o,l,r,W,1)]:gn(n,o,l,r,W,G)),X})}function gm(e){let t=ce(e.align,1),n=ce(e.ascDesc,!1),o=ce(e.alignGaps,0),l=ce(e.extend,!1);return(r,s,a,f)=>ro(r,s,(d,$,h,_,g,b,C,T,L,y,A)=>{[a,f]=ir(h,a,f);let x=d.pxRound,{left:Q,width:I}=r.bbox,X=se=>x(b(se,_,y,T)),W=se=>x(C(se,g,A,L)),te=_.ori==0?Ro:Io,j={stroke:new Path2D,fill:null,clip:null,band:null,gaps:null,flags:No},M=j.stroke,G=_.dir*(_.ori==0?1:-1),D=W(h[G==1?a:f]),K=X($[G==1?a:f]),z=K,re=K;l&&t==-1&&(re=Q,te(M,re,D)),te(M,K,D);for(let se=G==1?a:f;se>=a&&se<=f;se+=G){let me=h[se];if(me==null)continue;let ne=X($[se]),F=W(me);t==1?te(M,ne,D):te(M,z,F),te(M,ne,F),D=F,z=ne}let U=z;l&&t==1&&(U=Q+I,te(M,U,D));let[mt,ke]=Js(r,s);if(d.fill!=null||mt!=0){let se=j.fill=new Path2D(M),me=d.fillTo(r,s,d.min,d.max,mt),ne=W(me);te(se,U,ne),te(se,re,ne)}if(!d.spanGaps){let se=[];se.push(...Qs($,h,a,f,G,X,o));let me=d.width*fe/2,ne=n||t==1?me:-me,F=n||t==-1?-me:me;se.forEach(Re=>{Re[0]+=ne,Re[1]+=F}),j.gaps=se=d.gaps(r,s,a,f,se),j.clip=fr(se,_.ori,T,L,y,A)}return ke!=0&&(j.band=ke==2?[gn(r,s,a,f,M,-1),gn(r,s,a,f,M,1)]:gn(r,s,a,f,M,ke)),j})}function Nc(e,t,n,o,l,r,s=ge){if(e.length>1){let a=null;for(let f=0,d=1/0;f<e.length;f++)if(t[f]!==void 0){if(a!=null){let $=Ve(e[f]-e[a]);$<d&&(d=$,s=Ve(n(e[f],o,l,r)-n(e[a],o,l,r)))}a=f}}return s}function _m(e){e=e||ul;let t=ce(e.size,[.6,ge,1]),n=e.align||0,o=e.gap||0,l=e.radius;l=l==null?[0,0]:typeof l=="number"?[l,0]:l;let r=le(l),s=1-t[0],a=ce(t[1],ge),f=ce(t[2],1),d=ce(e.disp,ul),$=ce(e.each,g=>{}),{fill:h,stroke:_}=d;return(g,b,C,T)=>ro(g,b,(L,y,A,x,Q,I,X,W,te,j,M)=>{let G=L.pxRound,D=n,K=o*fe,z=a*fe,re=f*fe,U,mt;x.ori==0?[U,mt]=r(g,b):[mt,U]=r(g,b);let ke=x.dir*(x.ori==0?1:-1),se=x.ori==0?mr:Zs,me=x.ori==0?$:(O,ve,Ie,co,Nn,Xt,On)=>{$(O,ve,Ie,Nn,co,On,Xt)},ne=ce(g.bands,Ws).find(O=>O.series[0]==b),F=ne!=null?ne.dir:0,Re=L.fillTo(g,b,L.min,L.max,F),rt=G(X(Re,Q,M,te)),Te,de,jt,vt=j,Me=G(L.width*fe),Zt=!1,un=null,Lt=null,_n=null,so=null;h!=null&&(Me==0||_!=null)&&(Zt=!0,un=h.values(g,b,C,T),Lt=new Map,new Set(un).forEach(O=>{O!=null&&Lt.set(O,new Path2D)}),Me>0&&(_n=_.values(g,b,C,T),so=new Map,new Set(_n).forEach(O=>{O!=null&&so.set(O,new Path2D)})));let{x0:io,size:Ho}=d;if(io!=null&&Ho!=null){D=1,y=io.values(g,b,C,T),io.unit==2&&(y=y.map(Ie=>g.posToVal(W+Ie*j,x.key,!0)));let O=Ho.values(g,b,C,T);Ho.unit==2?de=O[0]*j:de=I(O[0],x,j,W)-I(0,x,j,W),vt=Nc(y,A,I,x,j,W,vt),jt=vt-de+K}else vt=Nc(y,A,I,x,j,W,vt),jt=vt*s+K,de=vt-jt;jt<1&&(jt=0),Me>=de/2&&(Me=0),jt<5&&(G=zc);let dl=jt>0,Pn=vt-jt-(dl?Me:0);de=G(Ds(Pn,re,z)),Te=(D==0?de/2:D==ke?0:de)-D*ke*((D==0?K/2:0)+(dl?Me/2:0));let st={stroke:null,fill:null,clip:null,band:null,gaps:null,flags:0},ao=Zt?null:new Path2D,fn=null;if(ne!=null)fn=g.data[ne.series[1]];else{let{y0:O,y1:ve}=d;O!=null&&ve!=null&&(A=ve.values(g,b,C,T),fn=O.values(g,b,C,T))}let Dn=U*de,ee=mt*de;for(let O=ke==1?C:T;O>=C&&O<=T;O+=ke){let ve=A[O];if(ve==null)continue;if(fn!=null){let ht=fn[O]??0;if(ve-ht==0)continue;rt=X(ht,Q,M,te)}let Ie=x.distr!=2||d!=null?y[O]:O,co=I(Ie,x,j,W),Nn=X(ce(ve,Re),Q,M,te),Xt=G(co-Te),On=G(pt(Nn,rt)),wt=G(Qt(Nn,rt)),Pt=On-wt;if(ve!=null){let ht=ve<0?ee:Dn,Wt=ve<0?Dn:ee;Zt?(Me>0&&_n[O]!=null&&se(so.get(_n[O]),Xt,wt+Mt(Me/2),de,pt(0,Pt-Me),ht,Wt),un[O]!=null&&se(Lt.get(un[O]),Xt,wt+Mt(Me/2),de,pt(0,Pt-Me),ht,Wt)):se(ao,Xt,wt+Mt(Me/2),de,pt(0,Pt-Me),ht,Wt),me(g,b,O,Xt-Me/2,wt,de+Me,Pt)}}return Me>0?st.stroke=Zt?so:ao:Zt||(st._fill=L.width==0?L._fill:L._stroke??L._fill,st.width=0),st.fill=Zt?Lt:ao,st})}function vm(e,t){let n=ce(t?.alignGaps,0);return(o,l,r,s)=>ro(o,l,(a,f,d,$,h,_,g,b,C,T,L)=>{[r,s]=ir(d,r,s);let y=a.pxRound,A=U=>y(_(U,$,T,b)),x=U=>y(g(U,h,L,C)),Q,I,X;$.ori==0?(Q=dr,X=Ro,I=$u):(Q=pr,X=Io,I=gu);let W=$.dir*($.ori==0?1:-1),te=A(f[W==1?r:s]),j=te,M=[],G=[];for(let U=W==1?r:s;U>=r&&U<=s;U+=W)if(d[U]!=null){let ke=f[U],se=A(ke);M.push(j=se),G.push(x(d[U]))}let D={stroke:e(M,G,Q,X,I,y),fill:null,clip:null,band:null,gaps:null,flags:No},K=D.stroke,[z,re]=Js(o,l);if(a.fill!=null||z!=0){let U=D.fill=new Path2D(K),mt=a.fillTo(o,l,a.min,a.max,z),ke=x(mt);X(U,j,ke),X(U,te,ke)}if(!a.spanGaps){let U=[];U.push(...Qs(f,d,r,s,W,A,n)),D.gaps=U=a.gaps(o,l,r,s,U),D.clip=fr(U,$.ori,b,C,T,L)}return re!=0&&(D.band=re==2?[gn(o,l,r,s,K,-1),gn(o,l,r,s,K,1)]:gn(o,l,r,s,K,re)),D})}function wm(e){return vm(bm,e)}function bm(e,t,n,o,l,r){let s=e.length;if(s<2)return null;let a=new Path2D;if(n(a,e[0],t[0]),s==2)o(a,e[1],t[1]);else{let f=Array(s),d=Array(s-1),$=Array(s-1),h=Array(s-1);for(let _=0;_<s-1;_++)$[_]=t[_+1]-t[_],h[_]=e[_+1]-e[_],d[_]=$[_]/h[_];f[0]=d[0];for(let _=1;_<s-1;_++)d[_]===0||d[_-1]===0||d[_-1]>0!=d[_]>0?f[_]=0:(f[_]=3*(h[_-1]+h[_])/((2*h[_]+h[_-1])/d[_-1]+(h[_]+2*h[_-1])/d[_]),isFinite(f[_])||(f[_]=0));f[s-1]=d[s-2];for(let _=0;_<s-1;_++)l(a,e[_]+h[_]/3,t[_]+f[_]*h[_]/3,e[_+1]-h[_]/3,t[_+1]-f[_+1]*h[_]/3,e[_+1],t[_+1])}return a}var Is=new Set;function Oc(){for(let e of Is)e.syncRect(!0)}Oo&&(oo(tp,Ao,Oc),oo(np,Ao,Oc,!0),oo(lr,Ao,()=>{Ue.pxRatio=fe}));var ym=wu(),Sm=_u();function Rc(e,t,n,o){return(o?[e[0],e[1]].concat(e.slice(2)):[e[0]].concat(e.slice(1))).map((r,s)=>Hs(r,s,t,n))}function xm(e,t){return e.map((n,o)=>o==0?{}:Oe({},t,n))}function Hs(e,t,n,o){return Oe({},t==0?n:o,e)}function bu(e,t,n){return t==null?Po:[t,n]}var km=bu;function Tm(e,t,n){return t==null?Po:rr(t,n,zs,!0)}function yu(e,t,n,o){return t==null?Po:ar(t,n,e.scales[o].log,!1)}var Cm=yu;function Su(e,t,n,o){return t==null?Po:Us(t,n,e.scales[o].log,!1)}var Em=Su;function Mm(e,t,n,o,l){let r=pt(mc(e),mc(t)),s=t-e,a=Jt(l/o*s,n);do{let f=n[a],d=o*f/s;if(d>=l&&r+(f<5?An.get(f):0)<=17)return[f,d]}while(++a<n.length);return[0,0]}function Ic(e){let t,n;return e=e.replace(/(\d+)px/,(o,l)=>(t=Be((n=+l)*fe))+"px"),[e,t,n]}function Am(e){e.show&&[e.font,e.labelFont].forEach(t=>{let n=_e(t[2]*fe,1);t[0]=t[0].replace(/[0-9.]+px/,n+"px"),t[1]=n})}function Ue(e,t,n){let o={mode:ce(e.mode,1)},l=o.mode;function r(i,c,p,m){let v=c.valToPct(i);return m+p*(c.dir==-1?1-v:v)}function s(i,c,p,m){let v=c.valToPct(i);return m+p*(c.dir==-1?v:1-v)}function a(i,c,p,m){return c.ori==0?r(i,c,p,m):s(i,c,p,m)}o.valToPosH=r,o.valToPosV=s;let f=!1;o.status=0;let d=o.root=Ut(Id);if(e.id!=null&&(d.id=e.id),Et(d,e.class),e.title){let i=Ut(Bd,d);i.textContent=e.title}let $=Kt("canvas"),h=o.ctx=$.getContext("2d"),_=Ut(Vd,d);oo("click",_,i=>{i.target===b&&(be!=bo||Ce!=yo)&&Ze.click(o,i)},!0);let g=o.under=Ut(Ud,_);_.appendChild($);let b=o.over=Ut(zd,_);e=Do(e);let C=+ce(e.pxAlign,1),T=Dc(C);(e.plugins||[]).forEach(i=>{i.opts&&(e=i.opts(o,e)||e)});let L=e.ms||.001,y=o.series=l==1?Rc(e.series||[],Tc,Lc,!1):xm(e.series||[null],Ac),A=o.axes=Rc(e.axes||[],kc,Ec,!0),x=o.scales={},Q=o.bands=e.bands||[];Q.forEach(i=>{i.fill=le(i.fill||null),i.dir=ce(i.dir,-1)});let I=l==2?y[1].facets[0].scale:y[0].scale,X={axes:Zu,series:qu},W=(e.drawOrder||["axes","series"]).map(i=>X[i]);function te(i){let c=i.distr==3?p=>$n(p>0?p:i.clamp(o,p,i.min,i.max,i.key)):i.distr==4?p=>ks(p,i.asinh):i.distr==100?p=>i.fwd(p):p=>p;return p=>{let m=c(p),{_min:v,_max:w}=i,S=w-v;return(m-v)/S}}function j(i){let c=x[i];if(c==null){let p=(e.scales||ul)[i]||ul;if(p.from!=null){j(p.from);let m=Oe({},x[p.from],p,{key:i});m.valToPct=te(m),x[i]=m}else{c=x[i]=Oe({},i==I?fu:dm,p),c.key=i;let m=c.time,v=c.range,w=Mn(v);if((i!=I||l==2&&!m)&&(w&&(v[0]==null||v[1]==null)&&(v={min:v[0]==null?fc:{mode:1,hard:v[0],soft:v[0]},max:v[1]==null?fc:{mode:1,hard:v[1],soft:v[1]}},w=!1),!w&&ur(v))){let S=v;v=(k,E,P)=>E==null?Po:rr(E,P,S)}c.range=le(v||(m?km:i==I?c.distr==3?Cm:c.distr==4?Em:bu:c.distr==3?yu:c.distr==4?Su:Tm)),c.auto=le(w?!1:c.auto),c.clamp=le(c.clamp||fm),c._min=c._max=null,c.valToPct=te(c)}}}j("x"),j("y"),l==1&&y.forEach(i=>{j(i.scale)}),A.forEach(i=>{j(i.scale)});for(let i in e.scales)j(i);let M=x[I],G=M.distr,D,K;M.ori==0?(Et(d,Hd),D=r,K=s):(Et(d,Fd),D=s,K=r);let z={};for(let i in x){let c=x[i];(c.min!=null||c.max!=null)&&(z[i]={min:c.min,max:c.max},c.min=c.max=null)}let re=e.tzDate||(i=>new Date(Be(i/L))),U=e.fmtDate||Gs,mt=L==1?Hp(re):Vp(re),ke=yc(re,bc(L==1?Ip:Bp,U)),se=xc(re,Sc(zp,U)),me=[],ne=o.legend=Oe({},Gp,e.legend),F=o.cursor=Oe({},Zp,{drag:{y:l==2}},e.cursor),Re=ne.show,rt=F.show,Te=ne.markers;ne.idxs=me,Te.width=le(Te.width),Te.dash=le(Te.dash),Te.stroke=le(Te.stroke),Te.fill=le(Te.fill);let de,jt,vt,Me=[],Zt=[],un,Lt=!1,_n={};if(ne.live){let i=y[1]?y[1].values:null;Lt=i!=null,un=Lt?i(o,1,0):{_:0};for(let c in un)_n[c]=Bs}if(Re)if(de=Kt("table",Kd,d),vt=Kt("tbody",null,de),ne.mount(o,de),Lt){jt=Kt("thead",null,de,vt);let i=Kt("tr",null,jt);Kt("th",null,i);for(var so in un)Kt("th",Za,i).textContent=so}else Et(de,Qd),ne.live&&Et(de,Jd);let io={show:!0},Ho={show:!1};function dl(i,c){if(c==0&&(Lt||!ne.live||l==2))return Po;let p=[],m=Kt("tr",Zd,vt,vt.childNodes[c]);Et(m,i.class),i.show||Et(m,no);let v=Kt("th",null,m);if(Te.show){let k=Ut(Xd,v);if(c>0){let E=Te.width(o,c);E&&(k.style.border=E+"px "+Te.dash(o,c)+" "+Te.stroke(o,c)),k.style.background=Te.fill(o,c)}}let w=Ut(Za,v);i.label instanceof HTMLElement?w.appendChild(i.label):w.textContent=i.label,c>0&&(Te.show||(w.style.color=i.width>0?Te.stroke(o,c):Te.fill(o,c)),st("click",v,k=>{if(F._lock)return;In(k);let E=y.indexOf(i);if((k.ctrlKey||k.metaKey)!=ne.isolate){let P=y.some((N,H)=>H>0&&H!=E&&N.show);y.forEach((N,H)=>{H>0&&tn(H,P?H==E?io:Ho:io,!0,Ne.setSeries)})}else tn(E,{show:!i.show},!0,Ne.setSeries)},!1),fo&&st(nc,v,k=>{F._lock||(In(k),tn(y.indexOf(i),xo,!0,Ne.setSeries))},!1));for(var S in un){let k=Kt("td",ep,m);k.textContent="--",p.push(k)}return[m,p]}let Pn=new Map;function st(i,c,p,m=!0){let v=Pn.get(c)||{},w=F.bind[i](o,c,p,m);w&&(oo(i,c,v[i]=w),Pn.set(c,v))}function ao(i,c,p){let m=Pn.get(c)||{};for(let v in m)(i==null||v==i)&&(Ps(v,c,m[v]),delete m[v]);i==null&&Pn.delete(c)}let fn=0,Dn=0,ee=0,O=0,ve=0,Ie=0,co=ve,Nn=Ie,Xt=ee,On=O,wt=0,Pt=0,ht=0,Wt=0;o.bbox={};let vr=!1,pl=!1,uo=!1,Rn=!1,ml=!1,Dt=!1;function wr(i,c,p){(p||i!=o.width||c!=o.height)&&li(i,c),go(!1),uo=!0,pl=!0,_o()}function li(i,c){o.width=fn=ee=i,o.height=Dn=O=c,ve=Ie=0,Bu(),Vu();let p=o.bbox;wt=p.left=eo(ve*fe,.5),Pt=p.top=eo(Ie*fe,.5),ht=p.width=eo(ee*fe,.5),Wt=p.height=eo(O*fe,.5)}let Iu=3;function Hu(){let i=!1,c=0;for(;!i;){c++;let p=Ju(c),m=Qu(c);i=c==Iu||p&&m,i||(li(o.width,o.height),pl=!0)}}function Fu({width:i,height:c}){wr(i,c)}o.setSize=Fu;function Bu(){let i=!1,c=!1,p=!1,m=!1;A.forEach((v,w)=>{if(v.show&&v._show){let{side:S,_size:k}=v,E=S%2,P=v.label!=null?v.labelSize:0,N=k+P;N>0&&(E?(ee-=N,S==3?(ve+=N,m=!0):p=!0):(O-=N,S==0?(Ie+=N,i=!0):c=!0))}}),Hn[0]=i,Hn[1]=p,Hn[2]=c,Hn[3]=m,ee-=vn[1]+vn[3],ve+=vn[3],O-=vn[2]+vn[0],Ie+=vn[0]}function Vu(){let i=ve+ee,c=Ie+O,p=ve,m=Ie;function v(w,S){switch(w){case 1:return i+=S,i-S;case 2:return c+=S,c-S;case 3:return p-=S,p+S;case 0:return m-=S,m+S}}A.forEach((w,S)=>{if(w.show&&w._show){let k=w.side;w._pos=v(k,w._size),w.label!=null&&(w._lpos=v(k,w.labelSize))}})}if(F.dataIdx==null){let i=F.hover,c=i.skip=new Set(i.skip??[]);c.add(void 0);let p=i.prox=le(i.prox),m=i.bias??=0;F.dataIdx=(v,w,S,k)=>{if(w==0)return S;let E=S,P=p(v,w,S,k)??ge,N=P>=0&&P<ge,H=M.ori==0?ee:O,J=F.left,ue=t[0],ie=t[w];if(c.has(ie[S])){E=null;let oe=null,Y=null,B;if(m==0||m==-1)for(B=S;oe==null&&B-- >0;)c.has(ie[B])||(oe=B);if(m==0||m==1)for(B=S;Y==null&&B++<ie.length;)c.has(ie[B])||(Y=B);if(oe!=null||Y!=null)if(N){let Se=oe==null?-1/0:D(ue[oe],M,H,0),Ae=Y==null?1/0:D(ue[Y],M,H,0),Ye=J-Se,he=Ae-J;Ye<=he?Ye<=P&&(E=oe):he<=P&&(E=Y)}else E=Y==null?oe:oe==null?Y:S-oe<=Y-S?oe:Y}else N&&Ve(J-D(ue[S],M,H,0))>P&&(E=null);return E}}let In=i=>{F.event=i};F.idxs=me,F._lock=!1;let lt=F.points;lt.show=le(lt.show),lt.size=le(lt.size),lt.stroke=le(lt.stroke),lt.width=le(lt.width),lt.fill=le(lt.fill);let en=o.focus=Oe({},e.focus||{alpha:.3},F.focus),fo=en.prox>=0,po=fo&&lt.one,Nt=[],mo=[],ho=[];function ri(i,c){let p=lt.show(o,c);if(p instanceof HTMLElement)return Et(p,Yd),Et(p,i.class),cn(p,-10,-10,ee,O),b.insertBefore(p,Nt[c]),p}function si(i,c){if(l==1||c>0){let p=l==1&&x[i.scale].time,m=i.value;i.value=p?gc(m)?xc(re,Sc(m,U)):m||se:m||am,i.label=i.label||(p?em:Xp)}if(po||c>0){i.width=i.width==null?1:i.width,i.paths=i.paths||ym||dp,i.fillTo=le(i.fillTo||pm),i.pxAlign=+ce(i.pxAlign,C),i.pxRound=Dc(i.pxAlign),i.stroke=le(i.stroke||null),i.fill=le(i.fill||null),i._stroke=i._fill=i._paths=i._focus=null;let p=cm(pt(1,i.width),1),m=i.points=Oe({},{size:p,width:pt(1,p*.2),stroke:i.stroke,space:p*2,paths:Sm,_stroke:null,_fill:null},i.points);m.show=le(m.show),m.filter=le(m.filter),m.fill=le(m.fill),m.stroke=le(m.stroke),m.paths=le(m.paths),m.pxAlign=i.pxAlign}if(Re){let p=dl(i,c);Me.splice(c,0,p[0]),Zt.splice(c,0,p[1]),ne.values.push(null)}if(rt){me.splice(c,0,null);let p=null;po?c==0&&(p=ri(i,c)):c>0&&(p=ri(i,c)),Nt.splice(c,0,p),mo.splice(c,0,0),ho.splice(c,0,0)}qe("addSeries",c)}function Uu(i,c){c=c??y.length,i=l==1?Hs(i,c,Tc,Lc):Hs(i,c,{},Ac),y.splice(c,0,i),si(y[c],c)}o.addSeries=Uu;function zu(i){if(y.splice(i,1),Re){ne.values.splice(i,1),Zt.splice(i,1);let c=Me.splice(i,1)[0];ao(null,c.firstChild),c.remove()}rt&&(me.splice(i,1),Nt.splice(i,1)[0].remove(),mo.splice(i,1),ho.splice(i,1)),qe("delSeries",i)}o.delSeries=zu;let Hn=[!1,!1,!1,!1];function ju(i,c){if(i._show=i.show,i.show){let p=i.side%2,m=x[i.scale];m==null&&(i.scale=p?y[1].scale:I,m=x[i.scale]);let v=m.time;i.size=le(i.size),i.space=le(i.space),i.rotate=le(i.rotate),Mn(i.incrs)&&i.incrs.forEach(S=>{!An.has(S)&&An.set(S,Gc(S))}),i.incrs=le(i.incrs||(m.distr==2?Np:v?L==1?Rp:Fp:to)),i.splits=le(i.splits||(v&&m.distr==1?mt:m.distr==3?Ns:m.distr==4?om:nm)),i.stroke=le(i.stroke),i.grid.stroke=le(i.grid.stroke),i.ticks.stroke=le(i.ticks.stroke),i.border.stroke=le(i.border.stroke);let w=i.values;i.values=Mn(w)&&!Mn(w[0])?le(w):v?Mn(w)?yc(re,bc(w,U)):gc(w)?Up(re,w):w||ke:w||tm,i.filter=le(i.filter||(m.distr>=3&&m.log==10?sm:m.distr==3&&m.log==2?im:jc)),i.font=Ic(i.font),i.labelFont=Ic(i.labelFont),i._size=i.size(o,null,c,0),i._space=i._rotate=i._incrs=i._found=i._splits=i._values=null,i._size>0&&(Hn[c]=!0,i._el=Ut(jd,_))}}function Fo(i,c,p,m){let[v,w,S,k]=p,E=c%2,P=0;return E==0&&(k||w)&&(P=c==0&&!v||c==2&&!S?Be(kc.size/3):0),E==1&&(v||S)&&(P=c==1&&!w||c==3&&!k?Be(Ec.size/2):0),P}let ii=o.padding=(e.padding||[Fo,Fo,Fo,Fo]).map(i=>le(ce(i,Fo))),vn=o._padding=ii.map((i,c)=>i(o,c,Hn,0)),Qe,ze=null,je=null,hl=l==1?y[0].idxs:null,Gt=null,Bo=!1;function ai(i,c){if(t=i??[],o.data=o._data=t,l==2){Qe=0;for(let p=1;p<y.length;p++)Qe+=t[p][0].length}else{t.length==0&&(o.data=o._data=t=[[]]),Gt=t[0],Qe=Gt.length;let p=t;if(G==2){p=t.slice();let m=p[0]=Array(Qe);for(let v=0;v<Qe;v++)m[v]=v}o._data=t=p}if(go(!0),qe("setData"),G==2&&(uo=!0),c!==!1){let p=M;p.auto(o,Bo)?br():bn(I,p.min,p.max),Rn=Rn||F.left>=0,Dt=!0,_o()}}o.setData=ai;function br(){Bo=!0;let i,c;l==1&&(Qe>0?(ze=hl[0]=0,je=hl[1]=Qe-1,i=t[0][ze],c=t[0][je],G==2?(i=ze,c=je):i==c&&(G==3?[i,c]=ar(i,i,M.log,!1):G==4?[i,c]=Us(i,i,M.log,!1):M.time?c=i+Be(86400/L):[i,c]=rr(i,c,zs,!0))):(ze=hl[0]=i=null,je=hl[1]=c=null)),bn(I,i,c)}let $l,$o,yr,Sr,xr,kr,Tr,Cr,Er,$t;function ci(i,c,p,m,v,w){i??=ec,p??=Ws,m??="butt",v??=ec,w??="round",i!=$l&&(h.strokeStyle=$l=i),v!=$o&&(h.fillStyle=$o=v),c!=yr&&(h.lineWidth=yr=c),w!=xr&&(h.lineJoin=xr=w),m!=kr&&(h.lineCap=kr=m),p!=Sr&&h.setLineDash(Sr=p)}function ui(i,c,p,m){c!=$o&&(h.fillStyle=$o=c),i!=Tr&&(h.font=Tr=i),p!=Cr&&(h.textAlign=Cr=p),m!=Er&&(h.textBaseline=Er=m)}function Mr(i,c,p,m,v=0){if(m.length>0&&i.auto(o,Bo)&&(c==null||c.min==null)){let w=ce(ze,0),S=ce(je,m.length-1),k=p.min==null?sp(m,w,S,v,i.distr==3):[p.min,p.max];i.min=Qt(i.min,p.min=k[0]),i.max=pt(i.max,p.max=k[1])}}let fi={min:null,max:null};function Wu(){for(let m in x){let v=x[m];z[m]==null&&(v.min==null||z[I]!=null&&v.auto(o,Bo))&&(z[m]=fi)}for(let m in x){let v=x[m];z[m]==null&&v.from!=null&&z[v.from]!=null&&(z[m]=fi)}z[I]!=null&&go(!0);let i={};for(let m in z){let v=z[m];if(v!=null){let w=i[m]=Do(x[m],hp);if(v.min!=null)Oe(w,v);else if(m!=I||l==2)if(Qe==0&&w.from==null){let S=w.range(o,null,null,m);w.min=S[0],w.max=S[1]}else w.min=ge,w.max=-ge}}if(Qe>0){y.forEach((m,v)=>{if(l==1){let w=m.scale,S=z[w];if(S==null)return;let k=i[w];if(v==0){let E=k.range(o,k.min,k.max,w);k.min=E[0],k.max=E[1],ze=Jt(k.min,t[0]),je=Jt(k.max,t[0]),je-ze>1&&(t[0][ze]<k.min&&ze++,t[0][je]>k.max&&je--),m.min=Gt[ze],m.max=Gt[je]}else m.show&&m.auto&&Mr(k,S,m,t[v],m.sorted);m.idxs[0]=ze,m.idxs[1]=je}else if(v>0&&m.show&&m.auto){let[w,S]=m.facets,k=w.scale,E=S.scale,[P,N]=t[v],H=i[k],J=i[E];H!=null&&Mr(H,z[k],w,P,w.sorted),J!=null&&Mr(J,z[E],S,N,S.sorted),m.min=S.min,m.max=S.max}});for(let m in i){let v=i[m],w=z[m];if(v.from==null&&(w==null||w.min==null)){let S=v.range(o,v.min==ge?null:v.min,v.max==-ge?null:v.max,m);v.min=S[0],v.max=S[1]}}}for(let m in i){let v=i[m];if(v.from!=null){let w=i[v.from];if(w.min==null)v.min=v.max=null;else{let S=v.range(o,w.min,w.max,m);v.min=S[0],v.max=S[1]}}}let c={},p=!1;for(let m in i){let v=i[m],w=x[m];if(w.min!=v.min||w.max!=v.max){w.min=v.min,w.max=v.max;let S=w.distr;w._min=S==3?$n(w.min):S==4?ks(w.min,w.asinh):S==100?w.fwd(w.min):w.min,w._max=S==3?$n(w.max):S==4?ks(w.max,w.asinh):S==100?w.fwd(w.max):w.max,c[m]=p=!0}}if(p){y.forEach((m,v)=>{l==2?v>0&&c.y&&(m._paths=null):c[m.scale]&&(m._paths=null)});for(let m in c)uo=!0,qe("setScale",m);rt&&F.left>=0&&(Rn=Dt=!0)}for(let m in z)z[m]=null}function Gu(i){let c=Ds(ze-1,0,Qe-1),p=Ds(je+1,0,Qe-1);for(;i[c]==null&&c>0;)c--;for(;i[p]==null&&p<Qe-1;)p++;return[c,p]}function qu(){if(Qe>0){let i=y.some(c=>c._focus)&&$t!=en.alpha;i&&(h.globalAlpha=$t=en.alpha),y.forEach((c,p)=>{if(p>0&&c.show&&(di(p,!1),di(p,!0),c._paths==null)){let m=$t;$t!=c.alpha&&(h.globalAlpha=$t=c.alpha);let v=l==2?[0,t[p][0].length-1]:Gu(t[p]);c._paths=c.paths(o,p,v[0],v[1]),$t!=m&&(h.globalAlpha=$t=m)}}),y.forEach((c,p)=>{if(p>0&&c.show){let m=$t;$t!=c.alpha&&(h.globalAlpha=$t=c.alpha),c._paths!=null&&pi(p,!1);{let v=c._paths!=null?c._paths.gaps:null,w=c.points.show(o,p,ze,je,v),S=c.points.filter(o,p,w,v);(w||S)&&(c.points._paths=c.points.paths(o,p,ze,je,S),pi(p,!0))}$t!=m&&(h.globalAlpha=$t=m),qe("drawSeries",p)}}),i&&(h.globalAlpha=$t=1)}}function di(i,c){let p=c?y[i].points:y[i];p._stroke=p.stroke(o,i),p._fill=p.fill(o,i)}function pi(i,c){let p=c?y[i].points:y[i],{stroke:m,fill:v,clip:w,flags:S,_stroke:k=p._stroke,_fill:E=p._fill,_width:P=p.width}=p._paths;P=_e(P*fe,3);let N=null,H=P%2/2;c&&E==null&&(E=P>0?"#fff":k);let J=p.pxAlign==1&&H>0;if(J&&h.translate(H,H),!c){let ue=wt-P/2,ie=Pt-P/2,oe=ht+P,Y=Wt+P;N=new Path2D,N.rect(ue,ie,oe,Y)}c?Ar(k,P,p.dash,p.cap,E,m,v,S,w):Yu(i,k,P,p.dash,p.cap,E,m,v,S,N,w),J&&h.translate(-H,-H)}function Yu(i,c,p,m,v,w,S,k,E,P,N){let H=!1;E!=0&&Q.forEach((J,ue)=>{if(J.series[0]==i){let ie=y[J.series[1]],oe=t[J.series[1]],Y=(ie._paths||ul).band;Mn(Y)&&(Y=J.dir==1?Y[0]:Y[1]);let B,Se=null;ie.show&&Y&&ap(oe,ze,je)?(Se=J.fill(o,ue)||w,B=ie._paths.clip):Y=null,Ar(c,p,m,v,Se,S,k,E,P,N,B,Y),H=!0}}),H||Ar(c,p,m,v,w,S,k,E,P,N)}let mi=No|Rs;function Ar(i,c,p,m,v,w,S,k,E,P,N,H){ci(i,c,p,m,v),(E||P||H)&&(h.save(),E&&h.clip(E),P&&h.clip(P)),H?(k&mi)==mi?(h.clip(H),N&&h.clip(N),_l(v,S),gl(i,w,c)):k&Rs?(_l(v,S),h.clip(H),gl(i,w,c)):k&No&&(h.save(),h.clip(H),N&&h.clip(N),_l(v,S),h.restore(),gl(i,w,c)):(_l(v,S),gl(i,w,c)),(E||P||H)&&h.restore()}function gl(i,c,p){p>0&&(c instanceof Map?c.forEach((m,v)=>{h.strokeStyle=$l=v,h.stroke(m)}):c!=null&&i&&h.stroke(c))}function _l(i,c){c instanceof Map?c.forEach((p,m)=>{h.fillStyle=$o=m,h.fill(p)}):c!=null&&i&&h.fill(c)}function Ku(i,c,p,m){let v=A[i],w;if(m<=0)w=[0,0];else{let S=v._space=v.space(o,i,c,p,m),k=v._incrs=v.incrs(o,i,c,p,m,S);w=Mm(c,p,k,m,S)}return v._found=w}function Lr(i,c,p,m,v,w,S,k,E,P){let N=S%2/2;C==1&&h.translate(N,N),ci(k,S,E,P,k),h.beginPath();let H,J,ue,ie,oe=v+(m==0||m==3?-w:w);p==0?(J=v,ie=oe):(H=v,ue=oe);for(let Y=0;Y<i.length;Y++)c[Y]!=null&&(p==0?H=ue=i[Y]:J=ie=i[Y],h.moveTo(H,J),h.lineTo(ue,ie));h.stroke(),C==1&&h.translate(-N,-N)}function Ju(i){let c=!0;return A.forEach((p,m)=>{if(!p.show)return;let v=x[p.scale];if(v.min==null){p._show&&(c=!1,p._show=!1,go(!1));return}else p._show||(c=!1,p._show=!0,go(!1));let w=p.side,S=w%2,{min:k,max:E}=v,[P,N]=Ku(m,k,E,S==0?ee:O);if(N==0)return;let H=v.distr==2,J=p._splits=p.splits(o,m,k,E,P,N,H),ue=v.distr==2?J.map(B=>Gt[B]):J,ie=v.distr==2?Gt[J[1]]-Gt[J[0]]:P,oe=p._values=p.values(o,p.filter(o,ue,m,N,ie),m,N,ie);p._rotate=w==2?p.rotate(o,oe,m,N):0;let Y=p._size;p._size=zt(p.size(o,oe,m,i)),Y!=null&&p._size!=Y&&(c=!1)}),c}function Qu(i){let c=!0;return ii.forEach((p,m)=>{let v=p(o,m,Hn,i);v!=vn[m]&&(c=!1),vn[m]=v}),c}function Zu(){for(let i=0;i<A.length;i++){let c=A[i];if(!c.show||!c._show)continue;let p=c.side,m=p%2,v,w,S=c.stroke(o,i),k=p==0||p==3?-1:1,[E,P]=c._found;if(c.label!=null){let at=c.labelGap*k,St=Be((c._lpos+at)*fe);ui(c.labelFont[0],S,"center",p==2?"top":Xa),h.save(),m==1?(v=w=0,h.translate(St,Be(Pt+Wt/2)),h.rotate((p==3?-or:or)/2)):(v=Be(wt+ht/2),w=St);let Vn=Uc(c.label)?c.label(o,i,E,P):c.label;h.fillText(Vn,v,w),h.restore()}if(P==0)continue;let N=x[c.scale],H=m==0?ht:Wt,J=m==0?wt:Pt,ue=c._splits,ie=N.distr==2?ue.map(at=>Gt[at]):ue,oe=N.distr==2?Gt[ue[1]]-Gt[ue[0]]:E,Y=c.ticks,B=c.border,Se=Y.show?Y.size:0,Ae=Be(Se*fe),Ye=Be((c.alignTo==2?c._size-Se-c.gap:c.gap)*fe),he=c._rotate*-or/180,Le=T(c._pos*fe),bt=(Ae+Ye)*k,it=Le+bt;w=m==0?it:0,v=m==1?it:0;let Ot=c.font[0],qt=c.align==1?Eo:c.align==2?ys:he>0?Eo:he<0?ys:m==0?"center":p==3?ys:Eo,on=he||m==1?"middle":p==2?"top":Xa;ui(Ot,S,qt,on);let yt=c.font[1]*c.lineGap,Rt=ue.map(at=>T(a(at,N,H,J))),Yt=c._values;for(let at=0;at<Yt.length;at++){let St=Yt[at];if(St!=null){m==0?v=Rt[at]:w=Rt[at],St=""+St;let Vn=St.indexOf(`
`)==-1?[St]:St.split(/\n/gm);for(let ct=0;ct<Vn.length;ct++){let Di=Vn[ct];he?(h.save(),h.translate(v,w+ct*yt),h.rotate(he),h.fillText(Di,0,0),h.restore()):h.fillText(Di,v,w+ct*yt)}}}Y.show&&Lr(Rt,Y.filter(o,ie,i,P,oe),m,p,Le,Ae,_e(Y.width*fe,3),Y.stroke(o,i),Y.dash,Y.cap);let ln=c.grid;ln.show&&Lr(Rt,ln.filter(o,ie,i,P,oe),m,m==0?2:1,m==0?Pt:wt,m==0?Wt:ht,_e(ln.width*fe,3),ln.stroke(o,i),ln.dash,ln.cap),B.show&&Lr([Le],[1],m==0?1:0,m==0?1:2,m==1?Pt:wt,m==1?Wt:ht,_e(B.width*fe,3),B.stroke(o,i),B.dash,B.cap)}qe("drawAxes")}function go(i){y.forEach((c,p)=>{p>0&&(c._paths=null,i&&(l==1?(c.min=null,c.max=null):c.facets.forEach(m=>{m.min=null,m.max=null})))})}let vl=!1,Pr=!1,Vo=[];function Xu(){Pr=!1;for(let i=0;i<Vo.length;i++)qe(...Vo[i]);Vo.length=0}function _o(){vl||(yp(hi),vl=!0)}function ef(i,c=!1){vl=!0,Pr=c,i(o),hi(),c&&Vo.length>0&&queueMicrotask(Xu)}o.batch=ef;function hi(){if(vr&&(Wu(),vr=!1),uo&&(Hu(),uo=!1),pl){if(xe(g,Eo,ve),xe(g,"top",Ie),xe(g,sl,ee),xe(g,il,O),xe(b,Eo,ve),xe(b,"top",Ie),xe(b,sl,ee),xe(b,il,O),xe(_,sl,fn),xe(_,il,Dn),$.width=Be(fn*fe),$.height=Be(Dn*fe),A.forEach(({_el:i,_show:c,_size:p,_pos:m,side:v})=>{if(i!=null)if(c){let w=v===3||v===0?p:0,S=v%2==1;xe(i,S?"left":"top",m-w),xe(i,S?"width":"height",p),xe(i,S?"top":"left",S?Ie:ve),xe(i,S?"height":"width",S?O:ee),Ls(i,no)}else Et(i,no)}),$l=$o=yr=xr=kr=Tr=Cr=Er=Sr=null,$t=1,jo(!0),ve!=co||Ie!=Nn||ee!=Xt||O!=On){go(!1);let i=ee/Xt,c=O/On;if(rt&&!Rn&&F.left>=0){F.left*=i,F.top*=c,vo&&cn(vo,Be(F.left),0,ee,O),wo&&cn(wo,0,Be(F.top),ee,O);for(let p=0;p<Nt.length;p++){let m=Nt[p];m!=null&&(mo[p]*=i,ho[p]*=c,cn(m,zt(mo[p]),zt(ho[p]),ee,O))}}if(ye.show&&!ml&&ye.left>=0&&ye.width>0){ye.left*=i,ye.width*=i,ye.top*=c,ye.height*=c;for(let p in Hr)xe(So,p,ye[p])}co=ve,Nn=Ie,Xt=ee,On=O}qe("setSize"),pl=!1}fn>0&&Dn>0&&(h.clearRect(0,0,$.width,$.height),qe("drawClear"),W.forEach(i=>i()),qe("draw")),ye.show&&ml&&(wl(ye),ml=!1),rt&&Rn&&(Bn(null,!0,!1),Rn=!1),ne.show&&ne.live&&Dt&&(Rr(),Dt=!1),f||(f=!0,o.status=1,qe("ready")),Bo=!1,vl=!1}o.redraw=(i,c)=>{uo=c||!1,i!==!1?bn(I,M.min,M.max):_o()};function Dr(i,c){let p=x[i];if(p.from==null){if(Qe==0){let m=p.range(o,c.min,c.max,i);c.min=m[0],c.max=m[1]}if(c.min>c.max){let m=c.min;c.min=c.max,c.max=m}if(Qe>1&&c.min!=null&&c.max!=null&&c.max-c.min<1e-16)return;i==I&&p.distr==2&&Qe>0&&(c.min=Jt(c.min,t[0]),c.max=Jt(c.max,t[0]),c.min==c.max&&c.max++),z[i]=c,vr=!0,_o()}}o.setScale=Dr;let Nr,Or,vo,wo,$i,gi,bo,yo,_i,vi,be,Ce,wn=!1,Ze=F.drag,We=Ze.x,Ge=Ze.y;rt&&(F.x&&(Nr=Ut(Gd,b)),F.y&&(Or=Ut(qd,b)),M.ori==0?(vo=Nr,wo=Or):(vo=Or,wo=Nr),be=F.left,Ce=F.top);let ye=o.select=Oe({show:!0,over:!0,left:0,width:0,top:0,height:0},e.select),So=ye.show?Ut(Wd,ye.over?b:g):null;function wl(i,c){if(ye.show){for(let p in i)ye[p]=i[p],p in Hr&&xe(So,p,i[p]);c!==!1&&qe("setSelect")}}o.setSelect=wl;function tf(i){if(y[i].show)Re&&Ls(Me[i],no);else if(Re&&Et(Me[i],no),rt){let p=po?Nt[0]:Nt[i];p!=null&&cn(p,-10,-10,ee,O)}}function bn(i,c,p){Dr(i,{min:c,max:p})}function tn(i,c,p,m){c.focus!=null&&sf(i),c.show!=null&&y.forEach((v,w)=>{w>0&&(i==w||i==null)&&(v.show=c.show,tf(w),l==2?(bn(v.facets[0].scale,null,null),bn(v.facets[1].scale,null,null)):bn(v.scale,null,null),_o())}),p!==!1&&qe("setSeries",i,c),m&&Wo("setSeries",o,i,c)}o.setSeries=tn;function nf(i,c){Oe(Q[i],c)}function of(i,c){i.fill=le(i.fill||null),i.dir=ce(i.dir,-1),c=c??Q.length,Q.splice(c,0,i)}function lf(i){i==null?Q.length=0:Q.splice(i,1)}o.addBand=of,o.setBand=nf,o.delBand=lf;function rf(i,c){y[i].alpha=c,rt&&Nt[i]!=null&&(Nt[i].style.opacity=c),Re&&Me[i]&&(Me[i].style.opacity=c)}let dn,yn,Fn,xo={focus:!0};function sf(i){if(i!=Fn){let c=i==null,p=en.alpha!=1;y.forEach((m,v)=>{if(l==1||v>0){let w=c||v==0||v==i;m._focus=c?null:w,p&&rf(v,w?1:en.alpha)}}),Fn=i,p&&_o()}}Re&&fo&&st(oc,de,i=>{F._lock||(In(i),Fn!=null&&tn(null,xo,!0,Ne.setSeries))});function nn(i,c,p){let m=x[c];p&&(i=i/fe-(m.ori==1?Ie:ve));let v=ee;m.ori==1&&(v=O,i=v-i),m.dir==-1&&(i=v-i);let w=m._min,S=m._max,k=i/v,E=w+(S-w)*k,P=m.distr;return P==3?Lo(10,E):P==4?up(E,m.asinh):P==100?m.bwd(E):E}function af(i,c){let p=nn(i,I,c);return Jt(p,t[0],ze,je)}o.valToIdx=i=>Jt(i,t[0]),o.posToIdx=af,o.posToVal=nn,o.valToPos=(i,c,p)=>x[c].ori==0?r(i,x[c],p?ht:ee,p?wt:0):s(i,x[c],p?Wt:O,p?Pt:0),o.setCursor=(i,c,p)=>{be=i.left,Ce=i.top,Bn(null,c,p)};function wi(i,c){xe(So,Eo,ye.left=i),xe(So,sl,ye.width=c)}function bi(i,c){xe(So,"top",ye.top=i),xe(So,il,ye.height=c)}let Uo=M.ori==0?wi:bi,zo=M.ori==1?wi:bi;function cf(){if(Re&&ne.live)for(let i=l==2?1:0;i<y.length;i++){if(i==0&&Lt)continue;let c=ne.values[i],p=0;for(let m in c)Zt[i][p++].firstChild.nodeValue=c[m]}}function Rr(i,c){if(i!=null&&(i.idxs?i.idxs.forEach((p,m)=>{me[m]=p}):mp(i.idx)||me.fill(i.idx),ne.idx=me[0]),Re&&ne.live){for(let p=0;p<y.length;p++)(p>0||l==1&&!Lt)&&uf(p,me[p]);cf()}Dt=!1,c!==!1&&qe("setLegend")}o.setLegend=Rr;function uf(i,c){let p=y[i],m=i==0&&G==2?Gt:t[i],v;Lt?v=p.values(o,i,c)??_n:(v=p.value(o,c==null?null:m[c],i,c),v=v==null?_n:{_:v}),ne.values[i]=v}function Bn(i,c,p){_i=be,vi=Ce,[be,Ce]=F.move(o,be,Ce),F.left=be,F.top=Ce,rt&&(vo&&cn(vo,Be(be),0,ee,O),wo&&cn(wo,0,Be(Ce),ee,O));let m,v=ze>je;dn=ge,yn=null;let w=M.ori==0?ee:O,S=M.ori==1?ee:O;if(be<0||Qe==0||v){m=F.idx=null;for(let k=0;k<y.length;k++){let E=Nt[k];E!=null&&cn(E,-10,-10,ee,O)}fo&&tn(null,xo,!0,i==null&&Ne.setSeries),ne.live&&(me.fill(m),Dt=!0)}else{let k,E,P;l==1&&(k=M.ori==0?be:Ce,E=nn(k,I),m=F.idx=Jt(E,t[0],ze,je),P=D(t[0][m],M,w,0));let N=-10,H=-10,J=0,ue=0,ie=!0,oe="",Y="";for(let B=l==2?1:0;B<y.length;B++){let Se=y[B],Ae=me[B],Ye=Ae==null?null:l==1?t[B][Ae]:t[B][1][Ae],he=F.dataIdx(o,B,m,E),Le=he==null?null:l==1?t[B][he]:t[B][1][he];if(Dt=Dt||Le!=Ye||he!=Ae,me[B]=he,B>0&&Se.show){let bt=he==null?-10:he==m?P:D(l==1?t[0][he]:t[B][0][he],M,w,0),it=Le==null?-10:K(Le,l==1?x[Se.scale]:x[Se.facets[1].scale],S,0);if(fo&&Le!=null){let Ot=M.ori==1?be:Ce,qt=Ve(en.dist(o,B,he,it,Ot));if(qt<dn){let on=en.bias;if(on!=0){let yt=nn(Ot,Se.scale),Rt=Le>=0?1:-1,Yt=yt>=0?1:-1;Yt==Rt&&(Yt==1?on==1?Le>=yt:Le<=yt:on==1?Le<=yt:Le>=yt)&&(dn=qt,yn=B)}else dn=qt,yn=B}}if(Dt||po){let Ot,qt;M.ori==0?(Ot=bt,qt=it):(Ot=it,qt=bt);let on,yt,Rt,Yt,ln,at,St=!0,Vn=lt.bbox;if(Vn!=null){St=!1;let ct=Vn(o,B);Rt=ct.left,Yt=ct.top,on=ct.width,yt=ct.height}else Rt=Ot,Yt=qt,on=yt=lt.size(o,B);if(at=lt.fill(o,B),ln=lt.stroke(o,B),po)B==yn&&dn<=en.prox&&(N=Rt,H=Yt,J=on,ue=yt,ie=St,oe=at,Y=ln);else{let ct=Nt[B];ct!=null&&(mo[B]=Rt,ho[B]=Yt,uc(ct,on,yt,St),ac(ct,at,ln),cn(ct,zt(Rt),zt(Yt),ee,O))}}}}if(po){let B=en.prox,Se=Fn==null?dn<=B:dn>B||yn!=Fn;if(Dt||Se){let Ae=Nt[0];Ae!=null&&(mo[0]=N,ho[0]=H,uc(Ae,J,ue,ie),ac(Ae,oe,Y),cn(Ae,zt(N),zt(H),ee,O))}}}if(ye.show&&wn)if(i!=null){let[k,E]=Ne.scales,[P,N]=Ne.match,[H,J]=i.cursor.sync.scales,ue=i.cursor.drag;if(We=ue._x,Ge=ue._y,We||Ge){let{left:ie,top:oe,width:Y,height:B}=i.select,Se=i.scales[H].ori,Ae=i.posToVal,Ye,he,Le,bt,it,Ot=k!=null&&P(k,H),qt=E!=null&&N(E,J);Ot&&We?(Se==0?(Ye=ie,he=Y):(Ye=oe,he=B),Le=x[k],bt=D(Ae(Ye,H),Le,w,0),it=D(Ae(Ye+he,H),Le,w,0),Uo(Qt(bt,it),Ve(it-bt))):Uo(0,w),qt&&Ge?(Se==1?(Ye=ie,he=Y):(Ye=oe,he=B),Le=x[E],bt=K(Ae(Ye,J),Le,S,0),it=K(Ae(Ye+he,J),Le,S,0),zo(Qt(bt,it),Ve(it-bt))):zo(0,S)}else Fr()}else{let k=Ve(_i-$i),E=Ve(vi-gi);if(M.ori==1){let J=k;k=E,E=J}We=Ze.x&&k>=Ze.dist,Ge=Ze.y&&E>=Ze.dist;let P=Ze.uni;P!=null?We&&Ge&&(We=k>=P,Ge=E>=P,!We&&!Ge&&(E>k?Ge=!0:We=!0)):Ze.x&&Ze.y&&(We||Ge)&&(We=Ge=!0);let N,H;We&&(M.ori==0?(N=bo,H=be):(N=yo,H=Ce),Uo(Qt(N,H),Ve(H-N)),Ge||zo(0,S)),Ge&&(M.ori==1?(N=bo,H=be):(N=yo,H=Ce),zo(Qt(N,H),Ve(H-N)),We||Uo(0,w)),!We&&!Ge&&(Uo(0,0),zo(0,0))}if(Ze._x=We,Ze._y=Ge,i==null){if(p){if(Pi!=null){let[k,E]=Ne.scales;Ne.values[0]=k!=null?nn(M.ori==0?be:Ce,k):null,Ne.values[1]=E!=null?nn(M.ori==1?be:Ce,E):null}Wo(Ss,o,be,Ce,ee,O,m)}if(fo){let k=p&&Ne.setSeries,E=en.prox;Fn==null?dn<=E&&tn(yn,xo,!0,k):dn>E?tn(null,xo,!0,k):yn!=Fn&&tn(yn,xo,!0,k)}}Dt&&(ne.idx=m,Rr()),c!==!1&&qe("setCursor")}let Sn=null;Object.defineProperty(o,"rect",{get(){return Sn==null&&jo(!1),Sn}});function jo(i=!1){i?Sn=null:(Sn=b.getBoundingClientRect(),qe("syncRect",Sn))}function yi(i,c,p,m,v,w,S){F._lock||wn&&i!=null&&i.movementX==0&&i.movementY==0||(Ir(i,c,p,m,v,w,S,!1,i!=null),i!=null?Bn(null,!0,!0):Bn(c,!0,!1))}function Ir(i,c,p,m,v,w,S,k,E){if(Sn==null&&jo(!1),In(i),i!=null)p=i.clientX-Sn.left,m=i.clientY-Sn.top;else{if(p<0||m<0){be=-10,Ce=-10;return}let[P,N]=Ne.scales,H=c.cursor.sync,[J,ue]=H.values,[ie,oe]=H.scales,[Y,B]=Ne.match,Se=c.axes[0].side%2==1,Ae=M.ori==0?ee:O,Ye=M.ori==1?ee:O,he=Se?w:v,Le=Se?v:w,bt=Se?m:p,it=Se?p:m;if(ie!=null?p=Y(P,ie)?a(J,x[P],Ae,0):-10:p=Ae*(bt/he),oe!=null?m=B(N,oe)?a(ue,x[N],Ye,0):-10:m=Ye*(it/Le),M.ori==1){let Ot=p;p=m,m=Ot}}E&&(c==null||c.cursor.event.type==Ss)&&((p<=1||p>=ee-1)&&(p=eo(p,ee)),(m<=1||m>=O-1)&&(m=eo(m,O))),k?($i=p,gi=m,[bo,yo]=F.move(o,p,m)):(be=p,Ce=m)}let Hr={width:0,height:0,left:0,top:0};function Fr(){wl(Hr,!1)}let Si,xi,ki,Ti;function Ci(i,c,p,m,v,w,S){wn=!0,We=Ge=Ze._x=Ze._y=!1,Ir(i,c,p,m,v,w,S,!0,!1),i!=null&&(st(xs,Ms,Ei,!1),Wo(tc,o,bo,yo,ee,O,null));let{left:k,top:E,width:P,height:N}=ye;Si=k,xi=E,ki=P,Ti=N}function Ei(i,c,p,m,v,w,S){wn=Ze._x=Ze._y=!1,Ir(i,c,p,m,v,w,S,!1,!0);let{left:k,top:E,width:P,height:N}=ye,H=P>0||N>0,J=Si!=k||xi!=E||ki!=P||Ti!=N;if(H&&J&&wl(ye),Ze.setScale&&H&&J){let ue=k,ie=P,oe=E,Y=N;if(M.ori==1&&(ue=E,ie=N,oe=k,Y=P),We&&bn(I,nn(ue,I),nn(ue+ie,I)),Ge)for(let B in x){let Se=x[B];B!=I&&Se.from==null&&Se.min!=ge&&bn(B,nn(oe+Y,B),nn(oe,B))}Fr()}else F.lock&&(F._lock=!F._lock,Bn(c,!0,i!=null));i!=null&&(ao(xs,Ms),Wo(xs,o,be,Ce,ee,O,null))}function ff(i,c,p,m,v,w,S){if(F._lock)return;In(i);let k=wn;if(wn){let E=!0,P=!0,N=10,H,J;M.ori==0?(H=We,J=Ge):(H=Ge,J=We),H&&J&&(E=be<=N||be>=ee-N,P=Ce<=N||Ce>=O-N),H&&E&&(be=be<bo?0:ee),J&&P&&(Ce=Ce<yo?0:O),Bn(null,!0,!0),wn=!1}be=-10,Ce=-10,me.fill(null),Bn(null,!0,!0),k&&(wn=k)}function Mi(i,c,p,m,v,w,S){F._lock||(In(i),br(),Fr(),i!=null&&Wo(lc,o,be,Ce,ee,O,null))}function Ai(){A.forEach(Am),wr(o.width,o.height,!0)}oo(lr,Ao,Ai);let ko={};ko.mousedown=Ci,ko.mousemove=yi,ko.mouseup=Ei,ko.dblclick=Mi,ko.setSeries=(i,c,p,m)=>{let v=Ne.match[2];p=v(o,c,p),p!=-1&&tn(p,m,!0,!1)},rt&&(st(tc,b,Ci),st(Ss,b,yi),st(nc,b,i=>{In(i),jo(!1)}),st(oc,b,ff),st(lc,b,Mi),Is.add(o),o.syncRect=jo);let bl=o.hooks=e.hooks||{};function qe(i,c,p){Pr?Vo.push([i,c,p]):i in bl&&bl[i].forEach(m=>{m.call(null,o,c,p)})}(e.plugins||[]).forEach(i=>{for(let c in i.hooks)bl[c]=(bl[c]||[]).concat(i.hooks[c])});let Li=(i,c,p)=>p,Ne=Oe({key:null,setSeries:!1,filters:{pub:hc,sub:hc},scales:[I,y[1]?y[1].scale:null],match:[$c,$c,Li],values:[null,null]},F.sync);Ne.match.length==2&&Ne.match.push(Li),F.sync=Ne;let Pi=Ne.key,Br=du(Pi);function Wo(i,c,p,m,v,w,S){Ne.filters.pub(i,c,p,m,v,w,S)&&Br.pub(i,c,p,m,v,w,S)}Br.sub(o);function df(i,c,p,m,v,w,S){Ne.filters.sub(i,c,p,m,v,w,S)&&ko[i](null,c,p,m,v,w,S)}o.pub=df;function pf(){Br.unsub(o),Is.delete(o),Pn.clear(),Ps(lr,Ao,Ai),d.remove(),de?.remove(),qe("destroy")}o.destroy=pf;function Vr(){qe("init",e,t),ai(t||e.data,!1),z[I]?Dr(I,z[I]):br(),ml=ye.show&&(ye.width>0||ye.height>0),Rn=Dt=!0,wr(e.width,e.height)}return y.forEach(si),A.forEach(ju),n?n instanceof HTMLElement?(n.appendChild(d),Vr()):n(o,Vr):Vr(),o}Ue.assign=Oe;Ue.fmtNum=js;Ue.rangeNum=rr;Ue.rangeLog=ar;Ue.rangeAsinh=Us;Ue.orient=ro;Ue.pxRatio=fe;Ue.join=bp;Ue.fmtDate=Gs,Ue.tzDate=Pp;Ue.sync=du;{Ue.addGap=mm,Ue.clipGaps=fr;let e=Ue.paths={points:_u};e.linear=wu,e.stepped=gm,e.bars=_m,e.spline=wm}var Ln=["handled","deferred","failed","rejected"],Lm=170,hr=24,Pm=3,Dm="12px system-ui, sans-serif";function xu({start:e,series:t}){let[n,o]=q(null),l=a=>Date.parse(e)+a*6e4,r=a=>n===null?rn(t[a]):t[a][n],s=Ln.every(a=>rn(t[a])===0);return u`<div class="chart">
    <dl class="stats">
      ${Ln.map(a=>u`<div><dt><span class="swatch ${a}" />${a}</dt><dd>${V(r(a))}</dd></div>`)}
    </dl>
    <p class="note">
      ${n===null?"Outcomes per minute":`Outcomes at ${Ol(l(n))}`}
      ${s&&": none in the last hour"}
    </p>
    <${Om} series=${t} timeOf=${l} onPoint=${o} />
    <${Nm} deployments=${t.deployments} timeOf=${l} />
  </div>`}function ku({series:e}){if(!e)return u`<svg class="sparkline" aria-hidden="true" />`;let t=Cu(e),n=(hr-2)/Math.max(1,...t.flat()),o=(s,a)=>s?`M${a+.5} ${hr}v${-Math.max(1,s*n)}`:"",l=e.deployments.map(({minute:s})=>`M${s+.5} 0V${hr}`),r=Ln.map((s,a)=>u`<path class=${s} d=${t[a].map(o).join("")} />`);return u`<svg
    class="sparkline"
    viewBox="0 0 ${e.handled.length} ${hr}"
    preserveAspectRatio="none"
    role="img"
    aria-label=${Tu(e)}
  >
    ${r.reverse()}
    <path class="deployment" d=${l.join("")} />
  </svg>`}function Tu(e){return`Last hour: ${Ln.map(n=>`${V(rn(e[n]))} ${n}`).join(", ")}, ${De(e.deployments.length,"deployment")}`}function Cu(e){let t=e.handled.map(()=>0),n=(o,l)=>o>0?t[l]+=o:null;return Ln.map(o=>e[o].map(n))}function Nm({deployments:e,timeOf:t}){if(e.length===0)return null;let n=e.toSorted((l,r)=>r.minute-l.minute).slice(0,Pm),o=e.length-n.length;return u`<ul class="deployments" aria-label="Deployments">
    ${n.map(({minute:l,handler:r,version:s})=>u`<li>
        <span class="swatch deployment" />
        <${sn} name=${r} /> <${nt} digest=${s} />
        ${` deployed at ${Ol(t(l))}`}
      </li>`)}
    ${o>0&&u`<li>and ${De(o,"earlier deployment")}</li>`}
  </ul>`}function Om({series:e,timeOf:t,onPoint:n}){let o=ft(),l=ft(),r=ft();return r.current=e.deployments,et(()=>{let s=()=>({width:o.current.clientWidth,height:Lm});l.current=new Ue({...s(),...Rm(r,n)},null,o.current);let a=new ResizeObserver(()=>l.current.setSize(s()));a.observe(o.current);let f=matchMedia("(prefers-color-scheme: dark)");return f.onchange=()=>l.current.redraw(),()=>{a.disconnect(),f.onchange=null,l.current.destroy()}},[]),et(()=>{let s=e.handled.map((a,f)=>t(f)/1e3);l.current.setData([s,...Cu(e).reverse()])},[e]),u`<div class="plot" ref=${o} role="img" aria-label=${Tu(e)} />`}function $r(e){return()=>getComputedStyle(document.documentElement).getPropertyValue(`--${e}`)}function Rm(e,t){let n={stroke:$r("muted"),font:Dm,ticks:{show:!1}},o={paths:Ue.paths.bars({size:[.72]}),width:0,points:{show:!1}},l=Array.from({length:10},(r,s)=>[1,2,5].map(a=>a*10**s));return{padding:[10,12,0,0],legend:{show:!1},cursor:{y:!1,points:{show:!1},drag:{x:!1,y:!1}},scales:{x:{range:(r,s,a)=>[s-30,a+30]},y:{range:(r,s,a)=>[0,Math.max(4,a*1.05)]}},axes:[{...n,size:28,space:70,grid:{show:!1},values:(r,s)=>s.map(a=>Ol(a*1e3))},{...n,size:44,incrs:l.flat(),grid:{stroke:$r("border"),width:1},values:(r,s)=>s.map(fa)}],series:[{},...Ln.map(r=>({...o,fill:$r(r)})).reverse()],hooks:{setCursor:[r=>t(r.cursor.idx??null)],draw:[r=>e.current.forEach(({minute:s})=>Im(r,s))]}}}function Im(e,t){let{ctx:n,bbox:o}=e,l=e.valToPos(e.data[0][t],"x",!0),r=Ue.pxRatio;n.save(),n.fillStyle=$r("text")(),n.fillRect(l-r/2,o.top,r,o.height),n.beginPath(),n.arc(l,o.top,3*r,0,2*Math.PI),n.fill(),n.restore()}var Hm=1e4;function Xs(e){let t=e&&kt("v1/activity",{subscriptions:e.join(",")});return Pe(t,{intervalMs:Hm,keepsData:!0})}function gr({subscriptions:e}){let t=d=>!d.healthy+!ws(d),n=e.toSorted((d,$)=>t($)-t(d)),o=d=>[d.name,...Jn(d),d.condition],{rows:l,pager:r,search:s}=ql(n,"subscriptions",o),a=Xs(l.length>0?l.map(d=>d.name).sort():null);if(e.length===0)return u`<${Ee} title="Subscriptions">
      <${Fe} title="No subscriptions">The operator adds them to the configuration file.<//>
    <//>`;let f=(e.length>1||s.value)&&u`<${En} ...${s} />`;return u`<${Ee} title="Subscriptions" tools=${f}>
    ${l.length===0?u`<${Fe} title="No subscription matches" />`:u`<${Je}
            label="Subscriptions"
            columns=${Bm(a.data)}
            rows=${l.flatMap(d=>[d,...Fm(d)])}
            rowKey=${d=>d.name}
            isNested=${d=>d.isNested}
          />`}
    ${r}
    <div class="card-footer">
      <p class="note">
        The counts start at 0 when a host starts. Waiting is measured about once a minute.
      </p>
      <${an} needs="operate" action="Pausing and resuming" />
    </div>
  <//>`}function Fm(e){let{name:t,handler:n,handlers:o=[],unmatched:l}=e;if(!Cn(n))return[];let r=l>0?[...o,{unmatched:l}]:o,s=a=>({...a,name:`${t}/${a.handler??""}`,isNested:!0});return r.map(s)}function Bm(e){let t=s=>({title:gt(s),kind:"number",cell:a=>u`<${Tt} value=${a[s]} />`}),n=s=>a=>({...a,cell:f=>s(f)?a.cell(f):null}),o=n(s=>!s.isNested),l=[{title:"State",cell:s=>u`<${Um} subscription=${s} />`},{title:"Rate",kind:"number",cell:s=>Rl(s.messages_per_second)}],r=[t("waiting"),{title:"Last hour",kind:"trend",cell:s=>u`<${ku} series=${Ga(e,s.name)} />`},{title:"Action",kind:"control",cell:s=>u`<${ei} subscription=${s} />`}];return[{title:"Subscription",kind:"main",cell:s=>u`<${Vm} row=${s} />`},...l.map(o),...Ln.map(t).map(n(s=>s.handler)),...r.map(o)]}function Vm({row:e}){let{name:t,handler:n,unmatched:o,isNested:l}=e;if(!n)return u`<span class="muted">${V(o)} unmatched</span>`;let r=u`<${sn} name=${n} />`;if(l)return r;let s=Cn(n)?De(Jn(e).length,"handler"):r;return u`<${R} value=${t} max=${140} />
    <div class="secondary">${s}</div>`}function Um({subscription:e}){let{healthy:t,condition:n,problem:o}=e,l=ws(e)?"ok":t?"warning":"error";return u`<${Ft} level=${l}>${n}<//>
    ${o&&u`<div class="secondary problem">
        <${R} value=${o} max=${80} />
      </div>`}`}function zm({unconfirmed_hosts:e}){let t=e.join(", ")||"the other hosts";return{error:new Error(`the change is saved, but ${t} may go on as before`),title:"Not confirmed by all hosts"}}function ei({subscription:e}){let[{isBusy:t,failure:n},o]=q({}),{name:l}=e,[r,s]=qa(e)?["resume","DELETE"]:["pause","PUT"],a=`${gt(r)} ${l}`,f=Bt(r,{},[l]);async function d(){o({isBusy:!0});try{let h=await Ht(s,xt`v1/subscriptions/${l}/pause`);o({failure:h&&{...zm(h),equivalent:f}})}catch(h){o({failure:{error:h,title:`Can't ${r} ${l}`,equivalent:f}})}mn()}let $=()=>o({});return u`
    <${Z}
      kind="small"
      needs="operate"
      label=${a}
      hint=${f}
      isDisabled=${t}
      onClick=${d}
    >
      ${gt(r)}
    <//>
    ${n&&u`<${Zn} title=${n.title} onClose=${$}>
        <${He} error=${n.error} />
        <${ot} text=${n.equivalent} />
        <div class="dialog-actions"><${Z} onClick=${$}>Close<//></div>
      <//>`}
  `}var jm=[{title:"Limit",kind:"main",cell:e=>e.name},{title:"Allowed",cell:({allowed:e})=>e==="none"?"no limit":e},{title:"Used",kind:"long",cell:e=>u`<${Ym} ...${e} />`},{title:"Times exceeded",kind:"number",cell:e=>u`<${Tt} value=${e.trips} />`}];function Eu({name:e,isShared:t}){let n=Pe(kn(e),{intervalMs:pn}),o=Pe(xt`v1/tenants/${e.split("/")[0]}`,{intervalMs:pn});return u`<${Ee} title="Usage and limits" tools=${u`<span class="muted">${t?"On this host only, since it started":"Since the host started"}</span>`}>
    ${o.data?.throttled&&u`<${we} level="warning">The tenant is throttled, because its calls wait too long.<//>`}
    <${_t} result=${n} what="the usage">
      ${r=>u`<${Wm} handler=${r} tenant=${o.data} />`}
    <//>
  <//>`}function Wm({handler:e,tenant:t}){let{usage:n,grants:o}=e,l=[["calls",V(n.calls)],["faults",V(rn(Object.values(n.faults)))],["processor time",`${V(n.cpu_seconds)} s`],["instances",V(n.instances)]],r=[...Gm(e),...t?qm(t):[]];return u`
    <${Qn} kind="stats" rows=${l} />
    <${Je} label="Limits" columns=${jm} rows=${r} rowKey=${s=>s.name} />
    <p class="card-footer note">Grants: <${R} value=${o.join(", ")||"none"} /></p>
  `}function Gm({limits:e,usage:t}){let n=r=>({allowed:e[r],trips:t.limit_trips[r]??0}),o=r=>`${rs(r/t.calls)} on average`,l=`longest ${rs(t.duration_peak_seconds)}`;return[{name:"Memory of an instance",...n("memory"),used:`${Tn(t.memory_peak_bytes)} at most`,share:t.memory_peak_bytes/pa(e.memory??"")},{name:"Processor time of a call",...n("cpu"),used:t.calls>0&&o(t.cpu_seconds)},{name:"Duration of a call",...n("deadline"),used:t.calls>0&&`${o(t.duration_seconds)}, ${l}`},{name:"Concurrent calls",allowed:e.concurrency,used:`${De(t.instances_peak,"instance")} at most`}]}function qm({limits:e,usage:t,running:n,waiting:o}){return[{name:"Concurrent calls of the tenant",allowed:e.concurrency,used:`${V(n)} now, ${V(o)} waiting`,share:n/e.concurrency},{name:"Message rate of the tenant",allowed:e.messages_rate},{name:"Log rate of the tenant",allowed:e.log_rate,used:`${De(t.log_dropped,"line")} dropped`}]}function Ym({name:e,used:t,share:n}){return t?u`<div class="used">
    ${Number.isFinite(n)&&u`<progress class=${n>=.9?"high":""} aria-label=${e} value=${n} />`}
    ${t}
  </div>`:u`<${Tt} />`}var Km=["deploy","rollback","canary-promoted"],Jm=10,Qm=7,Zm=6e5;function Mu({name:e}){let t=Pe(`${kn(e)}/versions`),n=Pe(`${kn(e)}/rollout`),[o,l]=q(null),{desired:r,entries:s}=t.data??{};return u`
    ${r?.canary&&u`<${nh}
        desired=${r}
        entries=${s}
        counts=${n.data?.canary}
        onEnd=${()=>l(r.active)}
      />`}
    <${Ee} title="Versions" tools=${r?.active&&u`<${Xm} rollout=${n} />`}>
      <${eh} rollout=${n.data} />
      <${_t} result=${t} what="the versions">
        ${a=>u`<${th} name=${e} ...${a} onChoose=${l} />`}
      <//>
    <//>
    ${o&&u`<${lh}
        name=${e}
        digest=${o}
        history=${t.data}
        onClose=${()=>l(null)}
      />`}
  `}function ti(e){return e.findLast(t=>Km.includes(t.kind))}function _r(e,t){return e.findLast(n=>n.digest===t)}function Au(e,t){let n=_r(e,t),o=Yn(t);if(n.is_rolled_back){let r=n.error?`This version failed as a canary: ${n.error}`:"This version was rolled back. Activating it may bring its problem back.";return{label:`Activate ${o} again`,warning:r}}let l=ti(e.filter(r=>r.digest===t));return!l||l.is_rolled_back?{label:`Activate ${o}`,warning:"This version was a canary, and was replaced before it was promoted."}:{label:`Roll back to ${o}`}}function Lu({commit:e}){let t=u`<${R} value=${e.slice(0,Qm)} />`;return u`Git commit <code title=${e}>${t}</code>
    ${e.endsWith("-dirty")&&u`<br /> with uncommitted changes`}`}function Xm({rollout:{data:e,error:t}}){if(!e||t)return t&&u`<span class="muted">The rollout is unknown</span>`;let n=e.hosts.filter(l=>l.state==="running").length,o=e.has_all_hosts?"":"; other hosts may be missing";return u`<span class="muted">
    Runs on ${n} of ${De(e.hosts.length,"host")}${o}
  </span>`}function eh({rollout:e}){if(!e?.desired.active)return null;let t=e.hosts.filter(o=>o.state!=="running"),n=[...t.map(({name:o,problem:l})=>`${o}: ${l??"hasn't loaded it yet"}`),...e.silent_hosts.map(o=>`${o} is silent, and may run an earlier version`)];return n.length===0?null:u`<${we} level=${t.some(o=>o.state==="failed")?"error":"info"}>
    ${n.map(o=>u`<p><${R} value=${o} max=${300} /></p>`)}
  <//>`}function th({name:e,desired:t,entries:n,onChoose:o}){let{rows:l,pager:r}=Vt(n.toReversed(),"versions",Jm);if(n.length===0)return u`<${Fe} title="No versions yet">Its messages wait for the first deployment.<//>
      <div class="card-footer"><${ot} text=${Bt("deploy",{handler:e})} /></div>`;let s=h=>t.active&&h===ti(n)?u`<${Ft} level="ok">active<//>`:t.canary&&h.number===t.number?u`<${Ft} level="info">canary<//>`:h.is_rolled_back?u`<${Ft} level="error">rolled back<//>`:h.kind==="canary-started"&&h===_r(n,h.digest)?u`<${Ft} level="warning">not promoted<//>`:null;return u`
    <${Je} label="Versions" columns=${[{title:"Version",kind:"main id",cell:h=>u`<${nt} digest=${h.digest} /> ${s(h)}
    ${h.commit&&u`<div class="secondary"><${Lu} commit=${h.commit} /></div>`}`},{title:"Number",kind:"number",cell:h=>h.number},{title:"Time",cell:h=>u`<${tt} value=${h.at} />`},{title:"Author",kind:"name",cell:h=>u`<${R} value=${h.author} />`},{title:"Change",kind:"long",cell:({kind:h,error:_})=>u`${h.replaceAll("-"," ")}
    ${_&&u`<div class="secondary">
        <${R} value=${_.split(`
`)[0]} max=${200} />
      </div>`}`},{title:"Action",kind:"control",cell:h=>{if(h.digest===t.active||h.digest===t.canary?.digest||h!==_r(n,h.digest))return null;let{label:g,warning:b}=Au(n,h.digest);return u`<${Z}
      kind=${b?"small danger":"small"}
      needs="deploy"
      onClick=${()=>o(h.digest)}
    >
      ${g}
    <//>`}}]} rows=${l} rowKey=${h=>h.number} />
    ${r}
    <div class="card-footer"><${an} needs="deploy" action="Changing the version" /></div>
  `}function nh({desired:{active:e,canary:t},entries:n,counts:o,onEnd:l}){let{percent:r,min_messages:s,min_seconds:a}=t.plan,{succeeded:f=0,failed:d=0,inconclusive:$=0,first_failure:h}=o??{},_=(Date.now()-Date.parse(t.started_at))/1e3,g=ti(n),b=[["handled",V(f)],["failed",V(d)],["inconclusive",V($)]],C=`${V(f)} of ${De(s,"message")}`,T=(y,A,x)=>u`<label class="goal">${y}<progress max=${x||1} value=${x?A:1} /></label>`,L=u`<${Z} kind="small" needs="deploy" onClick=${l}>Abort canary<//>`;return u`<${Ee} title="Canary" tools=${L}>
    <div class="comparison">
      <div class="stack tight">
        <h3>Active version <${nt} digest=${e} /></h3>
        <p>
          Gets ${100-r}% of the messages, and each one that the canary doesn't acknowledge.
        </p>
        ${g&&u`<p class="muted">
            Since <${tt} value=${g.at} />, by <${R} value=${g.author} />
          </p>`}
      </div>
      <div class="stack tight">
        <h3>Canary <${nt} digest=${t.digest} /></h3>
        <p>Gets ${r}% of the messages. It is promoted when it has reached both goals.</p>
        ${o&&u`<${Qn} kind="stats" rows=${b} />`}
        ${o&&T(C,f,s)}
        ${T(`${Kn(_)} of ${Kn(a)}`,_,a)}
        ${h&&u`<${we} level="warning">
            <strong>First failure:</strong> <${R} value=${h.error} max=${600} />
          <//>`}
      </div>
    </div>
  <//>`}function oh(e,t){return t===null?`The setting ${e} is unset, as it was then.`:`The setting ${e} is back to "${t}".`}function lh({name:e,digest:t,history:n,onClose:o}){let[{isBusy:l,result:r,error:s},a]=q({}),[{desired:f,entries:d}]=q(n),$=_r(d,t),h=$.is_rolled_back,_=t===f.active,{label:g,warning:b}=_?{label:"Abort canary"}:Au(d,t),C=s?.isTemporary?"Not confirmed; check the versions":"The host refused it";async function T(){a({isBusy:!0});try{let x={body:{version:t,expected_number:f.number,force:h},timeoutMs:Zm};a({result:await Ht("POST",`${kn(e)}/rollback`,x)})}catch(A){a({error:A})}mn()}let L=u`<${nt} digest=${t} />`,y=`${e}: ${g}`;return r?u`<${Zn} title=${y} onClose=${o}>
      <p class="lead" role="status">
        <${hn} level="ok" /><span>Version ${L} is active.</span>
      </p>
      ${Object.entries(r.settings).map(([A,x])=>u`<p>
            <${R} value=${oh(A,x)} max=${340} />
          </p>`)}
      ${r.warnings.map(A=>u`<${we} level="warning"><${R} value=${A} max=${600} /><//>`)}
      <p class="muted">The list of versions shows how many hosts run it.</p>
      <div class="dialog-actions"><${Z} onClick=${o}>Close<//></div>
    <//>`:u`<${Zn} title=${y} onClose=${o}>
    <p>
      ${_?u`Version ${L} gets all messages.`:u`Version ${L} replaces <${nt} digest=${f.active} /> on all hosts.`}
      ${f.canary&&" The canary ends."}
      ${!_&&" If it ran before, it gets the settings that it had then."}
      ${" Running calls finish first. Secrets stay the same."}
    </p>
    ${$.commit&&u`<p><${Lu} commit=${$.commit} /></p>`}
    ${b&&u`<${we} level="warning"><${R} value=${b} max=${340} /><//>`}
    <${He} error=${s} title=${C} />
    ${l&&u`<p role="status">The host checks the version…</p>`}
    <${ot} text=${Bt("rollback",{handler:e,force:h},[Yn(t)])} />
    <div class="dialog-actions">
      <${Z} onClick=${o}>${l?"Close":"Cancel"}<//>
      <${Z}
        kind=${b?"primary danger":"primary"}
        isDisabled=${l||s?.status===409}
        onClick=${T}
      >
        ${g}
      <//>
    </div>
  <//>`}var rh=[{title:"Failure",kind:"main long",cell:e=>u`<${R} value=${e.detail} max=${600} />`},{title:"Times",kind:"number",cell:e=>u`<${Tt} value=${e.times} />`},{title:"Last",cell:e=>u`<${tt} value=${e.at} />`}];function Pu({name:e,status:t}){let n=t.handlers.find(l=>l.name===e),o=u`<${R} value=${e} max=${140} />`;return u`
    <${Ct}
      title=${n?e:"Unknown handler"}
      heading=${o}
      parents=${[["Handlers",ae.handlers]]}
      subtitle=${n&&u`<${sh} handler=${n} />`}
    >
      ${n&&u`<a class="button" href=${ae.groups({handler:e})}>Show dead letters</a>`}
    <//>
    ${n?u`<${ih} handler=${n} status=${t} />`:u`<div class="card">
            <${Fe} title="Unknown handler">
              This host doesn't have it, or your token can't see it.
            <//>
          </div>`}
  `}function sh({handler:e}){let{digest:t,compiling:n}=e;return u`
    <${bs} handler=${e} />
    ${t&&u` Version <${nt} digest=${t} />`}
    ${n&&u` · compiling <${nt} digest=${n} />`}
  `}function ih({handler:e,status:t}){let{name:n,component:o,problem:l,canary_error:r,failed_requests:s}=e,a=t.subscriptions.filter(f=>Jn(f).includes(n));return u`
    ${l&&u`<${we} level="error"><${R} value=${l} /><//>`}
    ${r&&u`<${we} level="warning">
        <strong>The canary was rolled back:</strong> <${R} value=${r} />
      <//>`}
    ${o?u`<${we}>
            This handler runs the file <code><${R} value=${o} /></code>, so it has no
            history. To deploy or roll back, the operator replaces that file.
          <//>`:u`<${Mu} name=${n} />`}
    ${a.length>0&&u`<${gr} subscriptions=${a} />`}
    ${s&&u`<${ah} requests=${s} />`}
    <${Qa} handler=${e} />
    <${Eu} name=${n} isShared=${t.hosts?.length>1} />
  `}function ah({requests:e}){return u`<${Ee} title="Failed requests and background work">
    <${Je}
      label="Failed requests and background work"
      columns=${rh}
      rows=${e}
      rowKey=${t=>t.detail}
    />
  <//>`}var ni=5,ch=25,uh=[{title:"Host",kind:"main",cell:e=>u`<${R} value=${e.name} />`},{title:"State",cell:e=>u`<${bh} host=${e} />`},{title:"Version",cell:e=>u`<${R} value=${e.version} />`},{title:"Configuration",cell:e=>u`<${nt} digest=${e.configuration_digest} />`},{title:"Problems",kind:"long",cell:e=>u`<${yh} host=${e} />`}];function Du({status:e,summary:t}){let{subscriptions:n,workers:o,hosts:l=[]}=e.data,r=Xs([]),s=Pe("status?attention=true",{intervalMs:pn}),a=ja(t.data),f=Wa(n),d=s.data?.attention??[],$=Math.max(1,l.filter(g=>!g.is_silent).length),h=rn(n.map(g=>g.messages_per_second)),_=u`<span class="muted">${De($,"host")} · ${Rl(h)}</span>`;return u`
    <${fh}
      total=${d.length}
      level=${d[0]?.level}
      sources=${[e,t,s]}
      isCertain=${a.length===0&&f.length===0}
    />
    ${d.length===0&&a.length>0&&u`<${ph} names=${a} />`}
    ${o?.warnings.map(g=>u`<${mh} text=${g} />`)}
    ${d.length>0&&u`<${hh} items=${d} />`}
    <${Ee} title="Last hour" tools=${_}>
      <${_t} result=${r} what="the last hour">
        ${({start:g,total:b})=>u`<${xu} start=${g} series=${b} />`}
      <//>
    <//>
    <${gr} subscriptions=${n} />
    ${f.length>0&&u`<${vh} warnings=${f} />`}
    ${l.length>1&&u`<${wh} hosts=${l} />`}
  `}function fh({total:e,level:t,sources:n,isCertain:o}){Hl();let l=dh(e,t,n,o);return Xo(e>0?`(${V(e)}) Overview`:"Overview"),u`<div class="headline ${l.level}" aria-live="polite">
    <${hn} level=${l.level} />
    <h1 tabindex="-1">${l.text}</h1>
  </div>`}function dh(e,t,n,o){return e>0?{level:t,text:`${De(e,"thing needs","things need")} attention`}:n.every(va)?{level:"ok",text:o?"Everything is all right":"No known problems"}:{level:"unknown",text:n.some(r=>r.error)?"The current state is unknown":"Checking\u2026"}}function ph({names:e}){return u`<p class="muted">
    <${R} value=${e.join(", ")} max=${140} /> didn't report a number of dead letters.
    ${" "}<a href=${ae.groups()}>A scan finds any that the host doesn't know.</a>
  </p>`}function mh({text:e}){return u`<p><${R} value=${gt(e)} max=${300} />.</p>`}function hh({items:e}){let[t,n]=q(ni),o=e.length-t;return u`<section class="card" aria-label="Needs attention">
    <ul class="rows">
      ${e.slice(0,t).map(l=>u`<${gh} key=${$h(l)} item=${l} />`)}
    </ul>
    ${o>0&&u`<div class="pager">
        <span class="grow muted">and ${V(o)} more</span>
        <${Z} kind="small" onClick=${()=>n(t+ch)}>Show more<//>
      </div>`}
  </section>`}function $h({kind:e,subject:t}){return`${e} ${t}`}function gh({item:e}){let{level:t,subject:n,text:o,detail:l}=e;return u`<li>
    <${hn} level=${t} />
    <p class="grow">
      <strong><${R} value=${n} max=${140} /></strong> ${o}
      ${l&&u`: <span class="muted"><${R} value=${l} max=${300} /></span>`}
    </p>
    <${_h} item=${e} />
  </li>`}function _h({item:{kind:e,subscription:t,handler:n,group:o,command:l}}){let r=(s,a)=>u`<a class="button small" href=${s}>${a}</a>`;return e==="paused"?u`<${ei} subscription=${{name:t,condition:e}} />`:e==="dead-letters"?r(o?ae.list({group:o}):ae.groups({handler:n}),"Show dead letters"):l.length>0?u`<${ot} text=${Ea(l)} />`:n?r(ae.handler(n),"Show handler"):u`<${ot} text=${Bt("status",{subscription:t})} />`}function vh({warnings:e}){let{rows:t,pager:n}=Vt(e,"warnings"),o=l=>u`<li key=${l}>
      <${hn} level="warning" />
      <p class="grow"><${R} value=${l} max=${1e3} /></p>
    </li>`;return u`<${Ee} title="Warnings about queues">
    <ul class="rows">
      ${t.map(o)}
    </ul>
    ${n}
  <//>`}function wh({hosts:e}){let{rows:t,pager:n}=Vt(e,"hosts");return u`<${Ee} title="Hosts">
    <${Je} label="Hosts" columns=${uh} rows=${t} rowKey=${l=>e.indexOf(l)} />
    ${n}
  <//>`}function bh({host:e}){return e.is_silent?u`<${Ft} level="error">silent for ${Kn(e.last_seen_seconds)}<//>`:u`<${Ft} level="ok">running<//>
    ${e.is_this_host&&u` <span class="muted">this host</span>`}`}function yh({host:{problems:e}}){if(e.length===0)return u`<span class="muted">none</span>`;let t=({text:o})=>u`<p><${R} value=${o} max=${300} /></p>`,n=e.length-ni;return u`
    ${e.slice(0,ni).map(t)}
    ${n>0&&u`<p class="muted">and ${V(n)} more</p>`}
  `}var Nu="The host doesn't accept this token.";function Ou({reason:e}){let[t,n]=q({}),o=t.problem??e;async function l(r){r.preventDefault();let s=r.target.elements.token.value.trim();if(!/^[ -~]+$/.test(s))return n({problem:Nu});n({isBusy:!0});try{await Ht("GET","v1/caller",{token:s}),Dl(s)}catch(a){n({problem:a.status===401?Nu:a.message})}}return u`<${Ru} title="Sign in">
    <${He} error=${o&&{message:o}} />
    <p>Run this command to sign in:</p>
    <${ot} text="pumphouse ui" />
    <form onSubmit=${l}>
      <p>Or paste a token. Only this tab keeps it.</p>
      <label class="field">
        Token
        <input name="token" type="password" autocomplete="off" required />
      </label>
      <${Z} type="submit" kind="primary" isDisabled=${t.isBusy}>Sign in<//>
    </form>
  <//>`}function oi({error:e}){return u`<${Ru} title="Connecting…" kind=${e?"":"loading"}>
    ${e&&u`<${He} error=${e} />
      <p>The page keeps trying.</p>
      <${Z} onClick=${()=>Gn()}>Sign out<//>`}
  <//>`}function Ru({title:e,kind:t="",children:n}){return Xo(e),u`<main class="panel ${t}">
    <span class="brand"><img src="ui/icon.svg" alt="" width="28" height="28" />Pumphouse</span>
    <div class="card">
      <h1 tabindex="-1">${e}</h1>
      ${n}
    </div>
  </main>`}var Sh="This link has expired or was already used. Run the command again.";function xh(){let{token:e,reason:t}=aa();return kh()?u`<${oi} />`:e?u`<${Th} key=${e} />`:u`<${Ou} reason=${t} />`}function kh(){let[e,t]=q(is);return et(()=>{addEventListener("hashchange",()=>{let n=is();n!==null&&t(n)})},[]),et(()=>{if(e===null)return;let n=o=>o.status===401?Sh:`Can't sign in: ${o.message}`;Ht("POST","v1/sign-in",{body:{code:e},token:null}).then(({token:o})=>Dl(o),o=>{Ko()||Gn(n(o))}).finally(()=>t(null))},[e]),e!==null}function Th(){let e=Pe("v1/caller",{intervalMs:null}),t=Pe("status"),n=Pe("v1/dead-letters/summary",{intervalMs:pn}),o=wa(),l=!!(e.data&&t.data);return Ch(o.path),l?u`<${ts.Provider} value=${e.data}>
    <${Eh} caller=${e.data} section=${o.segments[0]} total=${n.data?.total} />
    <main class=${t.error?"stale":""}>
      ${t.error&&u`<${Mh} status=${t} />`}
      <${Ah} key=${o.path} route=${o} status=${t} summary=${n} />
    </main>
  <//>`:u`<${oi} error=${e.error??t.error} />`}function Ch(e){let t=ft(e);ut(()=>{t.current!==e&&(t.current=e,scrollTo(0,0),qn())},[e])}function Eh({caller:e,section:t,total:n}){let o=r=>t===r?"page":void 0,l=r=>{r.preventDefault(),qn()};return u`<header>
    <a class="skip button" href=${location.hash||ae.overview} onClick=${l}>
      Skip to content
    </a>
    <span class="brand"><img src="ui/icon.svg" alt="" width="22" height="22" />Pumphouse</span>
    <nav aria-label="Main">
      <a href=${ae.overview} aria-current=${o(void 0)}>Overview</a>
      <a href=${ae.groups()} aria-current=${o("dead-letters")}>
        Dead letters ${n>0&&u`<span class="counter">${V(n)}</span>`}
      </a>
      <a href=${ae.handlers} aria-current=${o("handlers")}>Handlers</a>
    </nav>
    <span class="caller"><${R} value=${e.name} />${e.tenant&&` \xB7 ${e.role}`}</span>
    <${Z} kind="quiet small" onClick=${()=>Gn()}>Sign out<//>
  </header>`}function Mh({status:{error:e,updatedAt:t}}){Hl();let n=Kn((Date.now()-t)/1e3);return u`<div class="banner">
    <${we} level="warning">
      <span role="alert">
        <strong>Connection lost:</strong> <${R} value=${e.message} />.
      </span>
      ${` The data is ${n} old. The page keeps trying.`}
    <//>
  </div>`}function Ah({route:e,status:t,summary:n}){let[o]=la(s=>console.error(s)),[l,...r]=e.segments;return o?u`<${Ct} title="This view has failed" />
      <${He}
        error=${o}
        title="Reload the page, or use the commands. The error was"
      />`:l?l==="dead-letters"&&r.length<=1?u`<${za} page=${r[0]} query=${e.query} status=${t.data} />`:l==="handlers"&&r.length===0?u`<${Ka} status=${t.data} />`:l==="handlers"?u`<${Pu} name=${r.join("/")} status=${t.data} />`:u`<${Ct} title="Page not found" />
    <p><a href=${ae.overview}>Go to the overview</a></p>`:u`<${Du} status=${t} summary=${n} />`}ca();Gi(u`<${xh} />`,document.getElementById("app"));
